/** The scenarios that run the command line. Each starts in an empty directory. */
import assert from "node:assert/strict"
import { createHash } from "node:crypto"
import { existsSync, readFileSync, writeFileSync } from "node:fs"
import { setTimeout as pause } from "node:timers/promises"
import { CompressionTypes } from "kafkajs"
import { freePort, freePorts, isFree } from "../support/Ports.ts"
import { eventually } from "../support/Until.ts"
import { http, kafkaAt, send } from "./Clients.ts"
import { IS_WINDOWS, inProject, LAUNCHER, Program, run, start } from "./Programs.ts"

const READY = /recovered .*\n/
const CLEAN = /after a clean shutdown/
const ANY_PORTS = "--kafka-port 0 --admin-port 0"
/** Large enough for a codec thread, also after compression, and for `sendfile`. */
const LARGE = Array.from({ length: 500 }, (_, i) => createHash("sha512").update(String(i)).digest("hex"))
  .join("")
  .repeat(12)

export async function serve(): Promise<void> {
  const port = await freePort()
  const address = `127.0.0.1:${port}`
  const line = `serve --data-dir data --kafka-port ${port} --admin-port 0`
  const first = start(line)
  await first.prints(READY)
  await start(`serve --data-dir data ${ANY_PORTS}`).fails(/is in use by (another )?process/)
  await send(kafkaAt(address), { orders: LARGE }, CompressionTypes.GZIP)
  const codecs = ["none", "snappy", "lz4", "zstd"]
  for (const codec of codecs) await run(`produce orders -p 0 -b ${address} --compression ${codec}`, LARGE)
  await first.kill()

  const second = start(line)
  await second.prints(READY)
  assert.doesNotMatch(second.output, CLEAN)
  await run(`backup copy -b ${address}`)
  await run(`restore copy --topic orders=restored -b ${address}`)
  await second.interrupt()

  const third = start(line, "smallHost.cjs")
  await third.prints(CLEAN)
  assert.ok((await run(`consume restored -b ${address}`)) === `${LARGE}\n`.repeat(1 + codecs.length), "Records differ.")
  await run(`produce orders -b ${address}`, `${LARGE}\n`.repeat(4))
  await third.prints(/heap has grown/)
  await third.interrupt()
  for (const { output } of [first, second, third]) assert.doesNotMatch(output, /ERROR|WARN.*thread/)
}

export async function registry(): Promise<void> {
  const [port, adminPort] = [await freePort(), await freePort()]
  const broker = start(
    `serve --ephemeral --kafka-port 0 --admin-port ${adminPort} --schema-registry --schema-registry-port ${port}`
  )
  await broker.prints(READY)
  // A schema of this size is parsed in a thread.
  const register = (type: string): Promise<string> =>
    http(`http://127.0.0.1:${port}/subjects/orders-value/versions`, {
      schema: JSON.stringify({
        type: "record",
        name: "Order",
        doc: "x".repeat(100_000),
        fields: [{ name: "id", type }]
      })
    })
  assert.match(await register("int"), /"id":1\b/)
  assert.match(await register("string"), /incompatible/)
  const admin = `127.0.0.1:${adminPort}`
  assert.match(await http(`http://${admin}/metrics`), /^process_resident_memory_bytes/m)
  assert.match(await http(`http://${admin}/`), /console\.js/)
  assert.match(await run(`fibers --admin ${admin}`), /wal/i)
  await broker.interrupt()
}

export async function orphan(): Promise<void> {
  const shell = new Program([
    inProject("npmShell.cjs"),
    LAUNCHER,
    ...`serve --ephemeral --ready-file ready ${ANY_PORTS}`.split(" ")
  ])
  await shell.prints(READY)
  assert.ok(existsSync("ready"))
  shell.child.kill("SIGKILL")
  await eventually("the broker has stopped gracefully", () => !existsSync("ready")).catch((error) => {
    process.kill(Number(readFileSync("pid", "utf8")), "SIGKILL")
    throw error
  })
}

/** Runs a tool through a shim like the ones that npm installs. */
export async function runCommand(): Promise<void> {
  const tool = `"${process.execPath}"${"deno" in process.versions ? " run --allow-all" : ""} "${inProject("tool.mjs")}"`
  if (IS_WINDOWS) writeFileSync("tool.cmd", `@${tool} %*\r\n`)
  else writeFileSync("tool", `#!/bin/sh\nexec ${tool} "$@"\n`, { mode: 0o755 })
  const words = ["two words", "a&b"]
  const program = new Program([LAUNCHER, "run", "--", IS_WINDOWS ? "tool" : "./tool", ...words])
  assert.equal(await program.ended, 7)
  assert.deepEqual(JSON.parse(program.stdout), { offset: 0, words })
}

/** Returns the Kafka ports of three nodes whose peer and admin ports are free too. */
async function clusterPorts(): Promise<ReadonlyArray<number>> {
  const nodes = [0, 1, 2]
  const first = await freePorts([0, 1_000, 2_000].flatMap((offset) => nodes.map((node) => offset + node)))
  return nodes.map((node) => first + node)
}

export async function clusterDev(): Promise<void> {
  const ports = await clusterPorts()
  const addresses = ports.map((port) => `127.0.0.1:${port}`)
  const line = `cluster dev --kafka-port ${ports[0]}`
  const first = start(line)
  await first.prints(/^Ready/m)
  await start(line).fails(/already running/)
  await send(kafkaAt(addresses[0]!), { orders: "one" })
  await run("cluster dev kill 1")
  await send(kafkaAt(addresses[1]!), { orders: "two" })
  await run("cluster dev restart 1")
  assert.match(await http(`http://127.0.0.1:${ports[1]! + 2_000}/api/DevNodes`), /"node":3,"state":"ready"/)
  if (IS_WINDOWS) await start("cluster dev pause 3").fails(/Windows cannot pause/)
  else await run("cluster dev pause 3")
  await first.interrupt()

  const second = start(line)
  await second.prints(/^Ready/m)
  for (const node of [1, 2, 3]) assert.match(readFileSync(`chronik-cluster/node-${node}.log`, "utf8"), CLEAN)
  // KafkaJS may send a record again after a failover.
  assert.match(await run(`consume orders -b ${addresses.join()}`), /^(one\n)+(two\n)+$/)
  await second.kill()
  // The orphaned nodes stop by themselves.
  for (const port of ports) while (!(await isFree(port + 1_000))) await pause(100)
}
