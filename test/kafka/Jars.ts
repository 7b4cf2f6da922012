/**
 * Apache Kafka's jars: the broker, the clients and the command line tools.
 *
 * Maven downloads them once into `.cache/kafka/<version>`, which git ignores. To use jars that you already have, set
 * CHRONIK_KAFKA_JARS to a directory with one subdirectory per version.
 */
import { execFile, spawnSync } from "node:child_process"
import { createHash } from "node:crypto"
import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { promisify } from "node:util"

export type KafkaVersion = "3.9.2" | "4.3.1"

/** The version that the benchmarks, the differential test and the codec tests compare with. */
export const KAFKA_VERSION: KafkaVersion = "4.3.1"

const CACHE = join(import.meta.dirname, "../../.cache/kafka")
const ARTIFACTS = ["kafka_2.13", "kafka-tools", "kafka-streams", "connect-runtime", "connect-file"]
const DOWNLOAD_MS_MAX = 600_000

const dependency = (group: string, artifact: string, version: string): string =>
  `<dependency><groupId>${group}</groupId><artifactId>${artifact}</artifactId><version>${version}</version></dependency>`

const pom = (version: KafkaVersion): string =>
  `<project><modelVersion>4.0.0</modelVersion><groupId>conformance</groupId><artifactId>kafka</artifactId>` +
  `<version>1</version><dependencies>` +
  `${ARTIFACTS.map((artifact) => dependency("org.apache.kafka", artifact, version)).join("")}` +
  `${dependency("org.slf4j", "slf4j-simple", "1.7.36")}</dependencies></project>\n`

/** The name of a cached directory contains a hash of the POM, so a changed list of artifacts is downloaded again. */
const jarDirectory = (version: KafkaVersion): string => {
  const given = process.env.CHRONIK_KAFKA_JARS
  if (given !== undefined) return join(given, version)
  return join(CACHE, `${version}-${createHash("sha256").update(pom(version)).digest("hex").slice(0, 8)}`)
}

const installed = (command: string): boolean => spawnSync(command, ["-version"], { stdio: "ignore" }).status === 0

const missingJava = (): string | undefined =>
  installed("java")
    ? undefined
    : "Java is not installed. Install Java 17 or later (Debian package openjdk-17-jdk) to run Apache Kafka and Maven."

/** Returns why the jars cannot be obtained, or undefined if they can. Jars that are already there need no program. */
export const missingForJars = (version: KafkaVersion = KAFKA_VERSION): string | undefined => {
  const directory = jarDirectory(version)
  if (existsSync(directory)) return undefined
  if (process.env.CHRONIK_KAFKA_JARS !== undefined) {
    return `${directory} does not exist. Put the jars of Apache Kafka ${version} there, or unset CHRONIK_KAFKA_JARS.`
  }
  if (installed("mvn")) return undefined
  return missingJava() ?? "Maven is not installed. Install it (Debian package maven) to download Apache Kafka."
}

/** Returns why Kafka's broker and tools cannot run here, or undefined if they can. */
export const missingForKafka = (version: KafkaVersion = KAFKA_VERSION): string | undefined =>
  missingJava() ?? missingForJars(version)

/** Downloads into a temporary directory and renames it, so that concurrent test files never see a partial download. */
const download = async (version: KafkaVersion, directory: string): Promise<void> => {
  process.stderr.write(`Downloading Apache Kafka ${version} with Maven into ${directory}\n`)
  mkdirSync(CACHE, { recursive: true })
  const work = mkdtempSync(join(CACHE, "download-"))
  try {
    writeFileSync(join(work, "pom.xml"), pom(version))
    const args = ["-q", "-B", "dependency:copy-dependencies", "-DincludeScope=runtime", "-DoutputDirectory=jars"]
    await promisify(execFile)("mvn", args, { cwd: work, timeout: DOWNLOAD_MS_MAX }).catch((cause) => {
      throw new Error(`Maven cannot download Apache Kafka ${version}:\n${cause.stdout}${cause.stderr}`, { cause })
    })
    renameSync(join(work, "jars"), directory)
  } catch (error) {
    // If the directory exists, another process finished the same download first.
    if (!existsSync(directory)) throw error
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
}

/** Returns the paths of all jars, sorted, and downloads them first if needed. */
export const kafkaJars = async (version: KafkaVersion = KAFKA_VERSION): Promise<ReadonlyArray<string>> => {
  const missing = missingForJars(version)
  if (missing !== undefined) throw new Error(missing)
  const directory = jarDirectory(version)
  if (!existsSync(directory)) await download(version, directory)
  return readdirSync(directory)
    .filter((name) => name.endsWith(".jar"))
    .sort()
    .map((name) => join(directory, name))
}
