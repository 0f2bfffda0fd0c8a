<?xml version="1.0" encoding="UTF-8"?>
<!-- The libraries that the Connect page names. run.mjs copies them. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>orrery</groupId>
  <artifactId>connect</artifactId>
  <version>0</version>
  <!-- The clients name different releases of Jackson, whose parts must match. -->
  <dependencyManagement>
    <dependencies>
      <dependency>
        <groupId>com.fasterxml.jackson</groupId><artifactId>jackson-bom</artifactId><version>2.20.1</version>
        <type>pom</type><scope>import</scope>
      </dependency>
    </dependencies>
  </dependencyManagement>
  <dependencies>
    <dependency><groupId>com.azure</groupId><artifactId>azure-cosmos</artifactId><version>4.81.0</version></dependency>
    <dependency><groupId>com.azure</groupId><artifactId>azure-data-tables</artifactId><version>12.6.1</version></dependency>
    <dependency><groupId>org.mongodb</groupId><artifactId>mongodb-driver-sync</artifactId><version>5.17.0</version></dependency>
    <dependency><groupId>org.apache.cassandra</groupId><artifactId>java-driver-core</artifactId><version>4.19.4</version></dependency>
    <dependency><groupId>org.apache.tinkerpop</groupId><artifactId>gremlin-driver</artifactId><version>3.8.1</version></dependency>
  </dependencies>
</project>
