<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>isrlab</groupId>
  <artifactId>validation</artifactId>
  <version>1</version>
  <dependencies>
    <!-- These write the logs. Their jars sort before those of the logger that old versions bring. -->
    <dependency>
      <groupId>org.apache.logging.log4j</groupId>
      <artifactId>log4j-slf4j-impl</artifactId>
      <version>2.25.5</version>
    </dependency>
    <dependency>
      <groupId>org.apache.logging.log4j</groupId>
      <artifactId>log4j-1.2-api</artifactId>
      <version>2.25.5</version>
    </dependency>
    <!-- Kafka 0.10 needs this part of Java 8. -->
    <dependency>
      <groupId>javax.xml.bind</groupId>
      <artifactId>jaxb-api</artifactId>
      <version>2.3.1</version>
    </dependency>
  </dependencies>
  <profiles>
    <!-- A folder of jars may need only the dependencies above. -->
    <profile>
      <id>release</id>
      <activation><property><name>kafka</name></property></activation>
      <dependencies>
        <dependency>
          <groupId>org.apache.kafka</groupId>
          <artifactId>${broker}</artifactId>
          <version>${kafka}</version>
        </dependency>
        <dependency>
          <groupId>org.apache.kafka</groupId>
          <artifactId>${tools}</artifactId>
          <version>${kafka}</version>
        </dependency>
      </dependencies>
    </profile>
  </profiles>
</project>
