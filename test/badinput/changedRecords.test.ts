/** A bit flips in records that were just written. With `log.verify.recent.reads`, no reader gets the changed record. */
import { closeSync, globSync, openSync, readFileSync, writeSync } from "node:fs"
import { join } from "node:path"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { afterAll, beforeAll, expect, test } from "vitest"
import { configureGroup, connect, memberAt, subscribe } from "../share/ShareMember.ts"
import { BrokerProcess, freePort } from "../support/BrokerProcess.ts"
import { batchOf, createTopic, fetchOne, produce } from "../support/raw/Requests.ts"

let broker: BrokerProcess

beforeAll(async () => {
  const flags = ["--admin-port", String(await freePort()), "--set", "log.verify.recent.reads=true"]
  broker = await BrokerProcess.make({ args: flags })
  await broker.start()
})
afterAll(() => broker.dispose())

/** Writes one record to a new topic, and flips a bit of its value in the file that matches `files`. */
const damaged = async (name: string, bytes: number, files: string) => {
  const peer = await connect(broker.port)
  const topic = await createTopic(peer, name)
  const value = `value of ${name}`.padEnd(bytes, ".")
  await produce(peer, topic, batchOf([value]))
  const [path] = globSync(join(broker.dataDir, files)).sort()
  const position = readFileSync(path!).indexOf(`value of ${name}`)
  expect(position).toBeGreaterThan(0)
  const file = openSync(path!, "r+")
  writeSync(file, "w", position)
  closeSync(file)
  return { peer, topic, value }
}
const inSegmentFile = (name: string) => damaged(name, 300_000, `topics/${name}*/*.log`)

test("Fetch reports damage in a recent segment file", async () => {
  const { peer, topic } = await inSegmentFile("fetched")
  const { errorCode, records } = await fetchOne(peer, topic)
  expect([errorCode, records?.length]).toEqual([ErrorCode.CORRUPT_MESSAGE, 0])
})

test("ShareFetch reports damage in a recent segment file", async () => {
  const { peer, topic } = await inSegmentFile("shared")
  await configureGroup(peer, { "share.auto.offset.reset": "earliest" })
  await subscribe(peer, topic)
  expect(await (await memberAt(broker.port, topic)).fetch()).toBe("KAFKA_STORAGE_ERROR")
})

test("a flipped bit in the WAL does not reach a consumer", async () => {
  const { peer, topic, value } = await damaged("small", 5_000, "wal/0*")
  expect(Buffer.from((await fetchOne(peer, topic)).records!).includes(value)).toBe(true)
})
