<?xml version="1.0" encoding="UTF-8"?>
<!-- Only names the libraries: run.mjs copies them, and compiles with javac. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>orrery</groupId>
  <artifactId>conformance</artifactId>
  <version>0</version>
  <dependencies>
    <dependency><groupId>com.azure</groupId><artifactId>azure-cosmos</artifactId><version>4.81.0</version></dependency>
    <dependency><groupId>com.azure</groupId><artifactId>azure-spring-data-cosmos</artifactId><version>7.3.0</version></dependency>
    <dependency><groupId>com.azure</groupId><artifactId>azure-data-tables</artifactId><version>12.6.1</version></dependency>
    <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-api</artifactId><version>2.0.20</version></dependency>
    <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-simple</artifactId><version>2.0.20</version></dependency>
  </dependencies>
</project>
