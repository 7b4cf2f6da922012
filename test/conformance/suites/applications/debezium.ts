/**
 * Tests Debezium's PostgreSQL connector in a distributed Kafka Connect worker with exactly-once source support. The
 * connector takes a snapshot of a table, and then streams its inserts, updates and deletes.
 *
 * Faults begin after the snapshot, because Debezium repeats a snapshot that was interrupted.
 */
import { randomUUID } from "node:crypto"
import { symlinkSync, writeFileSync } from "node:fs"
import { dirname, join } from "node:path"
import { type JarSet, KAFKA_VERSION, kafkaJars } from "../../../kafka/Jars.ts"
import { freePort } from "../../../support/BrokerProcess.ts"
import { configure, WORKER, workerConfig } from "../java/connect.ts"
import { folder, type Running } from "../Programs.ts"
import type { Suite } from "../Suite.ts"
import { type Application, exactlyOnceCases } from "./Pipeline.ts"
import { missingForPostgres, startPostgres } from "./Postgres.ts"
import { prepareJars, type Workspace } from "./Workspace.ts"

const VERSION = "3.8.0.Final"
const JARS: JarSet = {
  version: `debezium-${VERSION}`,
  artifacts: [`io.debezium:debezium-connector-postgres:${VERSION}`],
  transitive: true
}
const SNAPSHOT_ROWS = 1_000
const BATCH_ROWS = 50
/** The customer is the records' key, so that each key has a long sequence whose order can be checked. */
const CUSTOMERS = 7

interface Change {
  readonly statement: string
  /** The record that Debezium must write for the statement. */
  readonly record: string
}

const ids = (first: number, count: number): ReadonlyArray<number> => Array.from({ length: count }, (_, i) => first + i)

/** `op` is Debezium's code: `r` for a snapshot's row, `c` for an insert, `u` for an update and `d` for a delete. */
const change = (op: "r" | "c" | "u" | "d", id: number): Change => {
  const insert = `INSERT INTO orders VALUES (${id}, ${id % CUSTOMERS}, 'open')`
  const { statement, states } = {
    r: { statement: insert, states: "none open" },
    c: { statement: insert, states: "none open" },
    u: { statement: `UPDATE orders SET state = 'paid' WHERE id = ${id}`, states: "open paid" },
    d: { statement: `DELETE FROM orders WHERE id = ${id}`, states: "paid none" }
  }[op]
  return { statement, record: `Struct{customer=${id % CUSTOMERS}}\t${op} ${id} ${states}` }
}

/** Reduces a change event to its operation, the row's id, and the row's state before and after the change. */
const decode = (value: string): string => {
  const { op, before, after } = JSON.parse(value)
  return `${op} ${(after ?? before).id} ${before?.state ?? "none"} ${after?.state ?? "none"}`
}

/** Writes the worker's files, and returns a function that starts the worker. */
async function installWorker(workspace: Workspace, port: number): Promise<() => Running> {
  const plugins = folder(workspace.directory, "plugins")
  symlinkSync(dirname((await kafkaJars(JARS))[0]!), join(plugins, "debezium"))
  const properties = join(workspace.directory, "worker.properties")
  writeFileSync(properties, `${workerConfig(workspace.tools, workspace.name, port)}\nplugin.path=${plugins}\n`)
  return () => workspace.adopt(workspace.tools.start(WORKER, [properties]))
}

async function start(workspace: Workspace): Promise<Application> {
  const topic = `${workspace.name}.public.orders`
  await workspace.createTopic(topic)
  const password = randomUUID()
  const database = await startPostgres(password)
  workspace.defer(database.stop)
  const apply = (changes: ReadonlyArray<Change>): ReadonlyArray<string> => {
    database.execute(changes.map(({ statement }) => statement))
    return changes.map(({ record }) => record)
  }
  database.execute([
    "CREATE TABLE orders (id int PRIMARY KEY, customer int NOT NULL, state text NOT NULL)",
    "ALTER TABLE orders REPLICA IDENTITY FULL"
  ])
  const initial = apply(ids(0, SNAPSHOT_ROWS).map((id) => change("r", id)))
  const port = await freePort()
  const startWorker = await installWorker(workspace, port)
  let worker = startWorker()
  await configure(port, {
    "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
    "plugin.name": "pgoutput",
    "database.hostname": "127.0.0.1",
    "database.port": String(database.port),
    "database.user": "postgres",
    "database.password": password,
    "database.dbname": "postgres",
    "topic.prefix": workspace.name,
    "message.key.columns": "public.orders:customer",
    "tombstones.on.delete": "false",
    "value.converter": "org.apache.kafka.connect.json.JsonConverter",
    "value.converter.schemas.enable": "false",
    "exactly.once.support": "required",
    "transaction.boundary": "interval",
    "transaction.boundary.interval.ms": "2000"
  })
  let batches = 0
  return {
    topic,
    decode,
    initial,
    // Each batch inserts new rows, and updates and deletes the oldest ones.
    feed: () =>
      apply(
        ids(batches++ * BATCH_ROWS, BATCH_ROWS).flatMap((id) => [
          change("c", SNAPSHOT_ROWS + id),
          change("u", id),
          change("d", id)
        ])
      ),
    crash: async () => {
      await worker.end("SIGKILL")
      worker = startWorker()
    }
  }
}

const NAMES = {
  crashes: "Debezium writes a snapshot and each change exactly once if its worker is killed during a transaction",
  kills: "Debezium writes a snapshot and each change exactly once while each node is killed in turn"
}

export const debeziumSuite: Suite = {
  name: "debezium",
  about: `Debezium ${VERSION} for PostgreSQL, in Kafka Connect ${KAFKA_VERSION} with exactly-once source support`,
  prepare: async () => missingForPostgres() ?? prepareJars(JARS),
  run: (context) => exactlyOnceCases(context, NAMES, start)
}
