/**
 * Apache Kafka's jars: the broker, the clients and the command line tools.
 *
 * Maven downloads them once into `.cache/kafka`, which git ignores. To use jars that you already have, set
 * CHRONIK_KAFKA_JARS to a directory with one subdirectory per version.
 */
import { execFile, spawnSync } from "node:child_process"
import { createHash } from "node:crypto"
import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { promisify } from "node:util"

export type KafkaVersion = "2.1.1" | "2.8.2" | "3.9.2" | "4.4.0"

/** The latest release, which the tests and benchmarks run unless they name another. */
export const KAFKA_VERSION = "4.4.0" satisfies KafkaVersion

export interface JarSet {
  readonly version: string
  /** Maven coordinates: `group:artifact:version`, optionally followed by `:classifier`. */
  readonly artifacts: ReadonlyArray<string>
  /** Whether the dependencies of the artifacts are included. */
  readonly transitive: boolean
}

/** Only the broker. Its own ZooKeeper client cannot connect on Java 14 or later. */
const KAFKA_2_1 = ["org.apache.kafka:kafka_2.12:2.1.1", "org.apache.zookeeper:zookeeper:3.5.9"]

/** Returns the jars that are needed to run Kafka's broker, clients and tools. */
export const distribution = (version: KafkaVersion = KAFKA_VERSION): JarSet => ({
  version,
  artifacts: [
    ...(version === "2.1.1"
      ? KAFKA_2_1
      : ["kafka_2.13", "kafka-tools", "kafka-streams", "connect-runtime", "connect-file"].map(
          (artifact) => `org.apache.kafka:${artifact}:${version}`
        )),
    "org.slf4j:slf4j-simple:1.7.36"
  ],
  transitive: true
})

const CACHE = join(import.meta.dirname, "../../.cache/kafka")
const DOWNLOAD_MS_MAX = 600_000
const COORDINATES = ["groupId", "artifactId", "version", "classifier"]
const NO_DEPENDENCIES = "<exclusions><exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion></exclusions>"

const pom = ({ artifacts, transitive }: JarSet): string => {
  const dependencies = artifacts.map((artifact) => {
    const elements = artifact.split(":").map((value, i) => `<${COORDINATES[i]}>${value}</${COORDINATES[i]}>`)
    return `<dependency>${elements.join("")}${transitive ? "" : NO_DEPENDENCIES}</dependency>`
  })
  return (
    "<project><modelVersion>4.0.0</modelVersion><groupId>conformance</groupId><artifactId>kafka</artifactId>" +
    `<version>1</version><dependencies>${dependencies.join("")}</dependencies></project>\n`
  )
}

/** The name of a cached directory contains a hash of the POM, so a changed list of artifacts is downloaded again. */
const jarDirectory = (set: JarSet): string => {
  const given = process.env.CHRONIK_KAFKA_JARS
  if (given !== undefined) return join(given, set.version)
  return join(CACHE, `${set.version}-${createHash("sha256").update(pom(set)).digest("hex").slice(0, 8)}`)
}

const installed = (command: string): boolean => spawnSync(command, ["-version"], { stdio: "ignore" }).status === 0

const missingJava = (): string | undefined =>
  installed("java") ? undefined : "Java is not installed. Install Java 25 to run Apache Kafka and Maven."

/** Returns why the jars cannot be obtained, or undefined if they can. Jars that are already there need no program. */
export const missingForJars = (set: JarSet): string | undefined => {
  const directory = jarDirectory(set)
  if (existsSync(directory)) return undefined
  if (process.env.CHRONIK_KAFKA_JARS !== undefined) {
    return `${directory} does not exist. Put the jars of Apache Kafka ${set.version} there, or unset CHRONIK_KAFKA_JARS.`
  }
  if (installed("mvn")) return undefined
  return missingJava() ?? "Maven is not installed. Install it (Debian package maven) to download Apache Kafka."
}

/** Returns why Kafka's broker and tools cannot run here, or undefined if they can. */
export const missingForKafka = (version: KafkaVersion = KAFKA_VERSION): string | undefined =>
  missingJava() ?? missingForJars(distribution(version))

/** Downloads into a temporary directory and renames it, so that concurrent test files never see a partial download. */
const download = async (set: JarSet, directory: string): Promise<void> => {
  process.stderr.write(`Downloading the jars of ${set.version} with Maven into ${directory}\n`)
  mkdirSync(CACHE, { recursive: true })
  const work = mkdtempSync(join(CACHE, "download-"))
  try {
    writeFileSync(join(work, "pom.xml"), pom(set))
    const args = ["-q", "-B", "dependency:copy-dependencies", "-DincludeScope=runtime", "-DoutputDirectory=jars"]
    await promisify(execFile)("mvn", args, { cwd: work, timeout: DOWNLOAD_MS_MAX }).catch((cause) => {
      throw new Error(`Maven cannot download Apache Kafka ${set.version}:\n${cause.stdout}${cause.stderr}`, { cause })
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
export const kafkaJars = async (set: JarSet = distribution()): Promise<ReadonlyArray<string>> => {
  const missing = missingForJars(set)
  if (missing !== undefined) throw new Error(missing)
  const directory = jarDirectory(set)
  if (!existsSync(directory)) await download(set, directory)
  return readdirSync(directory)
    .filter((name) => name.endsWith(".jar"))
    .sort()
    .map((name) => join(directory, name))
}
