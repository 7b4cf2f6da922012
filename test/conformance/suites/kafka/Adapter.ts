/**
 * Downloads Kafka's tests, and builds the Java adapter that gives them chronik-effect nodes instead of Kafka brokers.
 */
import { readdirSync, readFileSync } from "node:fs"
import { delimiter, join } from "node:path"
import { type JarSet, kafkaJars, missingForJars } from "../../../kafka/Jars.ts"
import { freePort } from "../../../support/Ports.ts"
import { folder, installed, must } from "../Programs.ts"

/**
 * The release whose tests `cases.md` and the adapter are written for. A newer one needs the test jar of
 * `kafka-clients-integration-tests`, which has a quarter of the classes and which Maven could not resolve for 4.4.0.
 */
export const TESTS_VERSION = "4.3.1"

const BUILD_MS_MAX = 300_000
const SOURCES = join(import.meta.dirname, "adapter")
/** The JVMs mostly run code once, so the optimizing compiler and a parallel collector would only cost CPU time. */
export const JVM_FLAGS: ReadonlyArray<string> = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]

const kafka = (artifact: string): string => `org.apache.kafka:${artifact}:${TESTS_VERSION}`

const TESTS: JarSet = {
  version: `${TESTS_VERSION}-tests`,
  artifacts: [
    ...[
      "kafka_2.13",
      "kafka-clients",
      "kafka-clients-integration-tests",
      "kafka-group-coordinator",
      "kafka-metadata",
      "kafka-server",
      "kafka-server-common",
      "kafka-storage",
      "kafka-tools"
    ].map((artifact) => `${kafka(artifact)}:test`),
    kafka("kafka-test-common-util")
  ],
  transitive: false
}

const LIBRARIES: JarSet = {
  version: `${TESTS_VERSION}-test-libraries`,
  artifacts: [
    ...["kafka_2.13", "kafka-tools", "kafka-streams", "kafka-test-common-runtime"].map(kafka),
    "org.bouncycastle:bcpkix-jdk18on:1.80",
    "org.javassist:javassist:3.30.2-GA",
    "org.junit.jupiter:junit-jupiter:5.13.4",
    "org.junit.platform:junit-platform-launcher:1.13.4",
    "org.mockito:mockito-core:5.20.0",
    "org.slf4j:slf4j-simple:1.7.36"
  ],
  transitive: true
}

/** Returns why the tests cannot run on this host, or undefined if they can. */
export const missingForAdapter = (): string | undefined =>
  installed("javac", "-version")
    ? (missingForJars(TESTS) ?? missingForJars(LIBRARIES))
    : "javac is not installed. Install JDK 25."

const java = (classPath: string, ...args: ReadonlyArray<string>): Promise<string> =>
  must("java", [...JVM_FLAGS, "-cp", classPath, ...args], { label: `java ${args[0]}`, timeoutMs: BUILD_MS_MAX })

/** Compiles the adapter and patches Kafka's classes. Returns the class path, on which both hide the originals. */
export const buildAdapter = async (scratch: string): Promise<string> => {
  const classes = folder(scratch, "classes")
  const classPath = [classes, ...(await kafkaJars(TESTS)), ...(await kafkaJars(LIBRARIES))].join(delimiter)
  const flags = [...JVM_FLAGS.map((flag) => `-J${flag}`), "-proc:none", "-cp", classPath, "-d", classes]
  await must("javac", [...flags, ...readdirSync(SOURCES)], { cwd: SOURCES, label: "javac", timeoutMs: BUILD_MS_MAX })
  await java(classPath, "adapter.Patches", classes, String(await freePort()))
  return classPath
}

export interface Method {
  /** `package.Class.method`. */
  readonly name: string
  /** JUnit's name for the method, with its parameter types. */
  readonly selector: string
}

/** Returns the test methods of the classes in `classes.txt`. */
export const listMethods = async (classPath: string): Promise<ReadonlyArray<Method>> => {
  const lines = (text: string): ReadonlyArray<string> => text.trim().split(/\r?\n/)
  const classes = lines(readFileSync(join(import.meta.dirname, "classes.txt"), "utf8"))
  const selectors = new Set(lines(await java(classPath, "adapter.Runner", ...classes)))
  return [...selectors].map((selector) => ({ name: selector.replace(/\(.*/, "").replace("#", "."), selector }))
}
