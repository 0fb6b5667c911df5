#!/usr/bin/env bash
# Kafka Streams and what it needs, from Maven Central.
command -v mvn >/dev/null || { echo "maven is not installed"; exit 77; }
cat >pom.xml <<'END'
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>interop</groupId><artifactId>streams</artifactId><version>1</version>
  <dependencies>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka-streams</artifactId><version>4.3.1</version></dependency>
  </dependencies>
</project>
END
timeout 300 mvn -B -q dependency:copy-dependencies -DoutputDirectory=lib || { echo "maven cannot fetch kafka-streams"; exit 77; }
javac -cp "lib/*" Paused.java
