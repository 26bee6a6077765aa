<project>
  <!-- Only a list of jars: mirrormaker.sh copies them with dependency:copy-dependencies. -->
  <modelVersion>4.0.0</modelVersion>
  <groupId>tridentd.servers</groupId>
  <artifactId>mirrormaker-jars</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>connect-mirror</artifactId><version>4.1.0</version></dependency>
    <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-simple</artifactId><version>1.7.36</version></dependency>
  </dependencies>
</project>
