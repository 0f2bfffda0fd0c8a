<?xml version="1.0" encoding="UTF-8"?>
<!-- Only names the libraries: run.mjs copies them, and compiles with javac. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>orrery</groupId>
  <artifactId>cassandra-java</artifactId>
  <version>0</version>
  <dependencies>
    <dependency><groupId>org.apache.cassandra</groupId><artifactId>java-driver-core</artifactId><version>4.19.4</version></dependency>
    <dependency><groupId>org.springframework.data</groupId><artifactId>spring-data-cassandra</artifactId><version>5.2.1</version></dependency>
    <dependency>
      <groupId>com.azure</groupId><artifactId>azure-cosmos-cassandra-driver-4-extensions</artifactId><version>1.1.2</version>
      <!-- It names an older driver under another group. -->
      <exclusions><exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion></exclusions>
    </dependency>
    <dependency><groupId>at.yawk.lz4</groupId><artifactId>lz4-java</artifactId><version>1.17.1</version></dependency>
    <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-api</artifactId><version>2.0.20</version></dependency>
    <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-jdk14</artifactId><version>2.0.20</version></dependency>
  </dependencies>
</project>
