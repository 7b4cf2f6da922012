/**
 * Tests Kafka Connect with an exactly-once source. A distributed worker copies a growing file to a topic. It is killed
 * when one part of the lines is committed and the next part is in an open transaction.
 */
import { deepEqual, equal } from "node:assert/strict"
import { appendFileSync, mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { freePort } from "../../../support/BrokerProcess.ts"
import { untilSuccess } from "../../../support/Until.ts"
import { type Cases, missingProgram } from "../Suite.ts"
import { readers } from "./committed.ts"
import type { JavaTools } from "./JavaTools.ts"

export const WORKER = "org.apache.kafka.connect.cli.ConnectDistributed"
/** The number of lines that are appended to the file at a time. */
const PART = 3_000
const PARTS = 3

const lines = (part: number): ReadonlyArray<string> => Array.from({ length: PART }, (_, i) => `line${part * PART + i}`)
const written = (text: ReadonlyArray<string>): string => text.map((line) => `${line}\n`).join("")

/** Returns the properties of an exactly-once worker, whose group and internal topics are named after `name`. */
export const workerConfig = (tools: JavaTools, name: string, port: number): string => {
  const topics = ["config", "offset", "status"].flatMap((kind) => [
    `${kind}.storage.topic=${name}-${kind}s`,
    `${kind}.storage.replication.factor=-1`
  ])
  const converters = ["key", "value"].map(
    (side) => `${side}.converter=org.apache.kafka.connect.storage.StringConverter`
  )
  return [
    `bootstrap.servers=${tools.bootstrap}`,
    ...[`group.id=${name}`, "exactly.once.source.support=enabled", "plugin.discovery=service_load"],
    ...["session.timeout.ms=6000", "heartbeat.interval.ms=1000", "scheduled.rebalance.max.delay.ms=0"],
    `listeners=http://127.0.0.1:${port}`,
    ...topics,
    ...converters
  ].join("\n")
}

/** Retries until the worker accepts the connector, because the worker responds before it is ready. */
export const configure = (port: number, config: Readonly<Record<string, string>>): Promise<void> =>
  untilSuccess(async () => {
    const request = { method: "PUT", headers: { "content-type": "application/json" }, body: JSON.stringify(config) }
    const response = await fetch(`http://127.0.0.1:${port}/connectors/source/config`, request)
    if (!response.ok) throw new Error(`the worker rejected the connector: ${response.status} ${await response.text()}`)
  }, 100)

export const connectCases = async (cases: Cases, tools: JavaTools): Promise<void> => {
  await cases.add("Kafka Connect copies each line exactly once if it is killed during a transaction", async () => {
    if (!tools.has("connect-runtime") || !tools.has("connect-file"))
      throw missingProgram("The jar folder does not contain Kafka Connect.")
    const create = ["--create", "--topic", "copied", "--partitions", "1"]
    await tools.admin("org.apache.kafka.tools.TopicCommand", ...create)
    const scratch = mkdtempSync(join(tmpdir(), "chronik-connect-"))
    const [file, properties, port] = [join(scratch, "lines"), join(scratch, "worker.properties"), await freePort()]
    writeFileSync(properties, workerConfig(tools, "copiers", port))
    writeFileSync(file, written(lines(0)))
    const { committed, written: seen, end } = readers(tools, "copied")
    let copied = ""
    let all = 0
    try {
      const killed = tools.start(WORKER, [properties])
      try {
        await configure(port, {
          "connector.class": "org.apache.kafka.connect.file.FileStreamSourceConnector",
          ...{ file, topic: "copied", "exactly.once.support": "required" },
          ...{ "transaction.boundary": "interval", "transaction.boundary.interval.ms": "3000" }
        })
        copied += await committed(PART)
        appendFileSync(file, written(lines(1)))
        await seen(`null\t${lines(1)[PART / 2]}`)
      } finally {
        await killed.end("SIGKILL")
      }
      appendFileSync(file, written(lines(2)))
      const last = tools.start(WORKER, [properties])
      copied += await committed((PARTS - 1) * PART).finally(() => last.end())
      const values = copied
        .trimEnd()
        .split("\n")
        .map((line) => line.split("\t")[1])
      deepEqual(values, [0, 1, 2].flatMap(lines))
      equal(await committed(1, 5_000), "", "a line after the last one")
    } finally {
      rmSync(scratch, { recursive: true, force: true })
      all = await end()
    }
    equal(all > PARTS * PART, true, `${all} lines were written, including those of aborted transactions`)
  })
}
