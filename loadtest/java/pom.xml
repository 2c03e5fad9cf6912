<?xml version="1.0" encoding="UTF-8"?>
<!-- Pins the other services' libraries. Each has a class path of its own, because their Nettys clash. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>holdfast</groupId>
  <artifactId>benchmark-libraries</artifactId>
  <version>0</version>
  <packaging>pom</packaging>

  <profiles>
    <profile>
      <id>Curator</id>
      <dependencies>
        <dependency>
          <groupId>org.apache.curator</groupId>
          <artifactId>curator-recipes</artifactId>
          <version>5.9.0</version>
        </dependency>
      </dependencies>
    </profile>
    <profile>
      <id>Redisson</id>
      <dependencies>
        <dependency>
          <groupId>org.redisson</groupId>
          <artifactId>redisson</artifactId>
          <version>4.8.0</version>
        </dependency>
      </dependencies>
    </profile>
    <profile>
      <id>Jetcd</id>
      <dependencies>
        <dependency>
          <groupId>io.etcd</groupId>
          <artifactId>jetcd-core</artifactId>
          <version>0.8.6</version>
        </dependency>
      </dependencies>
    </profile>
  </profiles>
</project>
