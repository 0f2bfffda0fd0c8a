<?xml version="1.0" encoding="UTF-8"?>
<!-- Only names the program: harness/maven.mjs copies it. Its jar contains its libraries. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>orrery</groupId>
  <artifactId>zipkin</artifactId>
  <version>0</version>
  <dependencies>
    <dependency>
      <groupId>io.zipkin</groupId><artifactId>zipkin-server</artifactId><version>3.5.1</version>
      <classifier>exec</classifier>
      <exclusions><exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion></exclusions>
    </dependency>
  </dependencies>
</project>
