<project>
  <!-- Only the server's archive: apicurio.sh copies it with dependency:copy-dependencies. -->
  <modelVersion>4.0.0</modelVersion>
  <groupId>tridentd.servers</groupId>
  <artifactId>apicurio-jars</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>io.apicurio</groupId><artifactId>apicurio-registry-app</artifactId><version>2.3.1.Final</version>
      <classifier>all</classifier><type>tar.gz</type>
      <exclusions><exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion></exclusions>
    </dependency>
  </dependencies>
</project>
