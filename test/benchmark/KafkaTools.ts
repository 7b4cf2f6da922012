/** Runs Apache Kafka's own performance tools, and reads the figures that they print. */
import { execFile } from "node:child_process"
import { delimiter } from "node:path"
import { promisify } from "node:util"
import { kafkaJars } from "../kafka/Jars.ts"

export interface Target {
  readonly bootstrap: string
  readonly topic: string
  readonly records: number
}

const RUN_MS_MAX = 600_000

async function runTool(name: string, target: Target, args: ReadonlyArray<string>): Promise<string> {
  const java = ["-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", (await kafkaJars()).join(delimiter)]
  const to = ["--bootstrap-server", target.bootstrap, "--topic", target.topic, "--num-records", String(target.records)]
  const command = [...java, `org.apache.kafka.tools.${name}`, ...to, ...args]
  const limits = { timeout: RUN_MS_MAX, maxBuffer: Number.POSITIVE_INFINITY }
  return (await promisify(execFile)("java", command, limits)).stdout
}

const lastLine = (text: string): string => text.trim().split("\n").at(-1)!

function figure(text: string, pattern: RegExp): number {
  const found = pattern.exec(text)
  if (found === null) throw new Error(`Kafka's tool printed nothing that matches ${pattern}:\n${text}`)
  return Number(found[1])
}

/** Runs `kafka-producer-perf-test` as fast as it can. `payload` has the flags that say what it sends. */
export async function producerPerformance(
  target: Target,
  payload: ReadonlyArray<string>,
  settings: ReadonlyArray<string>
): Promise<Readonly<Record<"records" | "mibPerSecond" | "p99Ms", number>>> {
  const properties = settings.length === 0 ? [] : ["--command-property", ...settings]
  const summary = lastLine(
    await runTool("ProducerPerformance", target, [...payload, "--throughput", "-1", ...properties])
  )
  return {
    records: figure(summary, /^(\d+) records sent/),
    mibPerSecond: figure(summary, /\(([\d.]+) MB\/sec/),
    p99Ms: figure(summary, /(\d+) ms 99th/)
  }
}

/** Runs `kafka-consumer-perf-test` in a new group, from the start of the topic. */
export async function consumerPerformance(
  target: Target
): Promise<Readonly<Record<"records" | "mibPerSecond", number>>> {
  const flags = ["--group", crypto.randomUUID(), "--hide-header", "--timeout", "60000"]
  // The line has the start time, the end time, MiB, MiB/s and then the number of records.
  const fields = lastLine(await runTool("ConsumerPerformance", target, flags)).split(",")
  return { records: Number(fields[4]), mibPerSecond: Number(fields[3]) }
}

/** Runs `kafka-e2e-latency`, which reads each record back before it sends the next. Returns the mean in ms. */
export async function endToEndLatency(target: Target, recordBytes: number): Promise<number> {
  const flags = ["--producer-acks", "all", "--record-size", String(recordBytes)]
  return figure(await runTool("EndToEndLatency", target, flags), /Avg latency: ([\d.]+)/)
}
