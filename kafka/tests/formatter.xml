<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>isrlab</groupId>
  <artifactId>java-formatter</artifactId>
  <version>1</version>
  <dependencies>
    <dependency>
      <groupId>com.palantir.javaformat</groupId>
      <artifactId>palantir-java-format</artifactId>
      <version>2.83.0</version>
    </dependency>
  </dependencies>
</project>
