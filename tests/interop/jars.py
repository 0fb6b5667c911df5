"""Java programs of other people. Maven fetches each with all that it needs, once, into build/jars."""
import pathlib
import subprocess

from support.neighbours import program

FOLDER = pathlib.Path(__file__).resolve().parents[2] / "build" / "jars"
LOGGER = "org.slf4j:slf4j-simple:2.0.17"
ARTIFACTS = {
    "kafka": [LOGGER, "org.apache.kafka:kafka_2.13:4.3.1"],
    "debezium": [LOGGER, "org.apache.kafka:connect-runtime:4.3.1", "org.apache.kafka:connect-json:4.3.1",
                 "io.debezium:debezium-connector-postgres:3.6.1.Final",
                 "io.debezium:debezium-connector-mariadb:3.6.1.Final"],
    "spark": ["org.apache.spark:spark-sql_2.13:4.0.1", "org.apache.iceberg:iceberg-spark-runtime-4.0_2.13:1.10.0"],
    "iceberg-catalog": ["org.apache.iceberg:iceberg-core:1.9.2", "org.apache.iceberg:iceberg-core:1.9.2:tests",
                        "org.eclipse.jetty:jetty-servlet:11.0.25"],
}


def coordinates(artifact: str) -> str:
    tags = ("groupId", "artifactId", "version", "classifier")
    return "".join(f"<{tag}>{text}</{tag}>" for tag, text in zip(tags, artifact.split(":")))


def fetch(name: str) -> pathlib.Path:
    folder = FOLDER / name
    needs = "".join(f"<dependency>{coordinates(artifact)}</dependency>" for artifact in ARTIFACTS[name])
    pom = (f"<project><modelVersion>4.0.0</modelVersion>{coordinates(f'weirhouse:{name}:1')}"
           f"<dependencies>{needs}</dependencies></project>")
    wanted, fetched = folder / "pom.xml", folder / "fetched.xml"
    if not fetched.exists() or fetched.read_text() != pom:
        folder.mkdir(parents=True, exist_ok=True)
        for jar in folder.glob("*.jar"):
            jar.unlink()
        wanted.write_text(pom)
        subprocess.run([program("mvn", "maven"), "-q", "-B", "dependency:copy-dependencies", "-DoutputDirectory=."],
                       cwd=folder, check=True)
        wanted.rename(fetched)
    return folder


def java(name: str) -> list[str]:
    """The command that runs Java with these jars. Its last word is the class path."""
    return [program("java", "default-jdk-headless"), "-XX:TieredStopAtLevel=1", "-cp", f"{fetch(name)}/*"]
