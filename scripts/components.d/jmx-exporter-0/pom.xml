<?xml version="1.0" encoding="UTF-8"?>
<!-- Pins the last JMX exporter with the old metric names. One POM cannot have two versions of an artifact. -->
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>dev.bellwether.components</groupId>
  <artifactId>jmx-exporter-0</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>io.prometheus.jmx</groupId>
      <artifactId>jmx_prometheus_javaagent</artifactId>
      <version>0.20.0</version>
    </dependency>
  </dependencies>
  <build>
    <plugins>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-dependency-plugin</artifactId>
        <version>3.8.1</version>
      </plugin>
    </plugins>
  </build>
</project>
