<project>
  <!-- Only the jars: scripts/spark copies them with dependency:copy-dependencies. -->
  <modelVersion>4.0.0</modelVersion>
  <groupId>tridentd.servers</groupId>
  <artifactId>spark-jars</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency><groupId>org.apache.spark</groupId><artifactId>spark-sql_2.13</artifactId><version>4.1.1</version></dependency>
    <dependency><groupId>org.apache.iceberg</groupId><artifactId>iceberg-spark-runtime-4.1_2.13</artifactId><version>1.12.0</version></dependency>
  </dependencies>
</project>
