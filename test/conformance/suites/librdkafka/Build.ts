/**
 * Builds librdkafka and its test runner once in the cache, from the npm package that bundles the sources.
 */
import { existsSync, rmSync, symlinkSync, writeFileSync } from "node:fs"
import { basename, join } from "node:path"
import { KAFKA_VERSION } from "../../../kafka/Jars.ts"
import { jars } from "../java/Jars.ts"
import { folder, installed, must } from "../Programs.ts"
import type { Context } from "../Suite.ts"
import { LIBRDKAFKA_VERSION } from "./AllowList.ts"

/** The package whose `deps/librdkafka` is LIBRDKAFKA_VERSION. */
export const PACKAGE = "@confluentinc/kafka-javascript@1.11.1"
const BUILD_MS_MAX = 30 * 60_000

export const testsFolder = (cache: string): string =>
  join(cache, "librdkafka", LIBRDKAFKA_VERSION, "package", "deps", "librdkafka", "tests")

/** Builds librdkafka if necessary. If a build tool is missing, resolves with a message that names it. */
export const buildLibrdkafka = async (context: Context): Promise<string | undefined> => {
  const tests = testsFolder(context.cache)
  if (existsSync(join(tests, "test-runner"))) return undefined
  const lacking = ["gcc", "g++", "make", "python3", "npm", "tar"].filter((tool) => !installed(tool, "--version"))
  if (lacking.length > 0) return `Cannot build librdkafka from source. Install ${lacking.join(", ")}.`
  context.say(`  building librdkafka ${LIBRDKAFKA_VERSION} and its tests (first run only, takes a few minutes)`)
  const home = folder(context.cache, "librdkafka", LIBRDKAFKA_VERSION)
  const packed = (await must("npm", ["pack", PACKAGE, "--silent"], { cwd: home, timeoutMs: 300_000 })).trim()
  await must("tar", ["xzf", packed], { cwd: home })
  const sources = join(tests, "..")
  await must("./configure", ["--disable-curl"], { cwd: sources, timeoutMs: 300_000 })
  await must("nice", ["make", "-j2", "libs"], { cwd: sources, timeoutMs: BUILD_MS_MAX })
  await must("nice", ["make", "-j2", "-C", "tests", "build"], { cwd: sources, timeoutMs: BUILD_MS_MAX })
  return undefined
}

/** Installs the library and its headers in the cache, for clients that link against them. Resolves with the folder. */
export const installLibrdkafka = async (context: Context): Promise<string> => {
  const installed = folder(context.cache, "librdkafka", LIBRDKAFKA_VERSION, "installed")
  const sources = join(testsFolder(context.cache), "..")
  for (const part of ["src", "src-cpp"])
    await must("make", ["-C", part, "install", `DESTDIR=${installed}`], { cwd: sources })
  return join(installed, "usr", "local")
}

const SCRIPTS: Readonly<Record<string, string>> = {
  "kafka-topics.sh": "org.apache.kafka.tools.TopicCommand",
  "kafka-configs.sh": "org.apache.kafka.tools.ConfigCommand",
  "kafka-acls.sh": "org.apache.kafka.tools.AclCommand",
  "kafka-run-class.sh": ""
}

/**
 * Builds a minimal Kafka distribution for KAFKA_PATH from the jars of the Java tools. Some tests call its scripts, or
 * compile programs against the jars in its `libs`. Resolves with undefined if Java is missing, in which case those
 * tests cannot run.
 */
export const kafkaScripts = async (context: Context): Promise<string | undefined> => {
  const classpath = await jars(KAFKA_VERSION)
  if (classpath.missing !== undefined) return undefined
  const home = join(context.cache, "librdkafka", "kafka")
  const bin = folder(home, "bin")
  for (const [name, main] of Object.entries(SCRIPTS)) {
    const script = `#!/bin/sh\nexec java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp "\${CLASSPATH:-.}:${classpath.path}" ${main} "$@"\n`
    writeFileSync(join(bin, name), script, { mode: 0o755 })
  }
  const libs = folder(home, "libs")
  for (const jar of classpath.path.split(":").filter((path) => basename(path).startsWith("kafka-clients-"))) {
    rmSync(join(libs, basename(jar)), { force: true })
    symlinkSync(jar, join(libs, basename(jar)))
  }
  return home
}
