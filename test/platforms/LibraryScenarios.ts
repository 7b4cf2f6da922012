/** The scenarios with a broker inside the suite's process. Each starts in an empty directory. */
import assert from "node:assert/strict"
import { execSync } from "node:child_process"
import { readFileSync, writeFileSync } from "node:fs"
import { connectQueue } from "chronik-effect/queue"
import { type Kit, startBroker, startCluster } from "chronik-effect/testing"
import { kafkaAt, send, WAIT_MS } from "./Clients.ts"
import { IS_WINDOWS, run } from "./Programs.ts"

const OPTIONS = { topics: ["orders"], waitTimeout: WAIT_MS }

const valuesOf = async (broker: Kit, topic = "orders"): Promise<Array<string | null>> =>
  (await broker.topic(topic).records()).map(({ value }) => value)

export async function kit(): Promise<void> {
  const broker = await startBroker(OPTIONS)
  await send(kafkaAt(broker.bootstrap), { orders: "one" })
  await broker.restart({ crash: true })
  const consumer = kafkaAt(broker.bootstrap).consumer({ groupId: "billing" })
  const received: Array<string> = []
  await consumer.subscribe({ topic: "orders", fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void received.push(String(message.value)) })
  await broker.group("billing").waitUntilCaughtUp()
  await consumer.disconnect()
  assert.deepEqual(received, ["one"])

  const { directory, command } = await broker.save("it's saved")
  await broker.close()
  // Without `exec`, Deno would parse the command itself.
  writeFileSync("echo.cjs", "console.log(process.argv.at(-1))")
  assert.equal(
    String(execSync(command.replace("npx", `${IS_WINDOWS ? "" : "exec "}"${process.execPath}" echo.cjs`))).trim(),
    directory
  )
  const copy = await startBroker({ from: directory })
  assert.deepEqual(await valuesOf(copy), ["one"])
  await copy.close()
}

export async function kitCluster(): Promise<void> {
  const cluster = await startCluster(OPTIONS)
  await cluster.produce("orders", [{ value: "one" }])
  await cluster.kill(cluster.leaderOf("orders", 0))
  await cluster.produce("orders", [{ value: "two" }])
  assert.deepEqual(await valuesOf(cluster), ["one", "two"])
  await cluster.close()
}

/** Names that clash or are reserved on macOS and Windows, more partitions than open files, and deleted files. */
export async function files(): Promise<void> {
  const names = ["orders", "Orders", "nul", "con", "dot."]
  const wide = Array.from({ length: 260 }, (_, partition) => ({ partition, value: "x".repeat(70_000) }))
  const topics = [...names, { name: "wide", partitions: wide.length }]
  const broker = await startBroker({ ...OPTIONS, topics, dataDir: "data" })
  for (const name of names) await broker.produce(name, [{ value: name }])
  await broker.produce("wide", wide)
  await broker.restart()
  assert.equal((await valuesOf(broker, "wide")).length, wide.length)
  const admin = kafkaAt(broker.bootstrap).admin()
  await admin.deleteTopics({ topics: ["wide"], timeout: WAIT_MS })
  await admin.disconnect()
  await broker.restart()
  for (const name of names) assert.deepEqual(await valuesOf(broker, name), [name])
  await broker.close()
}

export async function tls(): Promise<void> {
  for (const folder of ["ours", "theirs"]) await run(`cert dev --dir ${folder} --client alice`)
  const pem = (name: string): string => readFileSync(`${name}.pem`, "utf8")
  const [ca, alice, stranger] = [pem("ours/ca"), pem("ours/alice"), pem("theirs/alice")]
  const sasl = { mechanism: "scram-sha-256", username: "alice", password: "secret" } as const
  for (const clientAuth of ["required", "requested"] as const) {
    const config = {
      listeners: "SASL_SSL://127.0.0.1:0",
      "ssl.keystore.location": "ours/broker.pem",
      "ssl.truststore.location": "ours/ca.pem",
      "listener.name.sasl_ssl.ssl.client.auth": clientAuth
    }
    const broker = await startBroker({ ...OPTIONS, config, users: { alice: "secret" } })
    const sendAs = (cert: string | undefined, value: string): Promise<void> =>
      send(kafkaAt(broker.bootstrap, { ssl: { ca, cert, key: cert }, sasl: { ...sasl }, retry: { retries: 0 } }), {
        orders: value
      })
    const closed = /Closed connection|Connection error/
    await assert.rejects(sendAs(stranger, "stranger"), closed)
    if (clientAuth === "required") await assert.rejects(sendAs(undefined, "anonymous"), closed)
    await sendAs(alice, "alice")
    assert.deepEqual(await valuesOf(broker), ["alice"])

    const connect = (trust: { readonly ca: string; readonly servername?: string }) =>
      connectQueue({
        brokers: broker.brokers,
        sasl: { ...sasl, mechanism: "SCRAM-SHA-256" },
        tls: { ...trust, cert: alice, key: alice }
      })
    await (await connect({ ca })).close()
    await assert.rejects(connect({ ca: pem("theirs/ca") }), /certificate/)
    await assert.rejects(connect({ ca, servername: "other.test" }), /certificate/)
    await broker.close()
  }
}

export async function queue(): Promise<void> {
  const broker = await startBroker(OPTIONS)
  const jobs = await connectQueue({ brokers: broker.brokers, requestTimeoutMs: WAIT_MS })
  const retried = Promise.withResolvers<unknown>()
  let runs = 0
  await jobs.send("orders", { id: 1 })
  const handle = async ({ value }: { readonly value: unknown }): Promise<void> => {
    if (++runs === 1) throw new Error("The first run fails.")
    retried.resolve(value)
  }
  await jobs.work("orders", handle, { group: "mailer", onError: () => {} })
  assert.deepEqual(await retried.promise, { id: 1 })
  await jobs.close()
  await broker.close()
}
