<?xml version="1.0" encoding="UTF-8"?>
<!-- Only names the libraries: run.mjs copies them, and compiles with javac. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>orrery</groupId>
  <artifactId>cassandra-spark</artifactId>
  <version>0</version>
  <dependencies>
    <dependency><groupId>org.apache.spark</groupId><artifactId>spark-sql_2.12</artifactId><version>3.5.10</version></dependency>
    <dependency><groupId>com.datastax.spark</groupId><artifactId>spark-cassandra-connector_2.12</artifactId><version>3.5.1</version></dependency>
  </dependencies>
</project>
