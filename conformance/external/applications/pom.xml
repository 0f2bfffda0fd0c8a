<?xml version="1.0" encoding="UTF-8"?>
<!-- Only names the libraries: run.mjs copies them, and compiles with javac. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>orrery</groupId>
  <artifactId>applications</artifactId>
  <version>0</version>
  <dependencies>
    <dependency><groupId>org.janusgraph</groupId><artifactId>janusgraph-cql</artifactId><version>1.1.0</version></dependency>
  </dependencies>
</project>
