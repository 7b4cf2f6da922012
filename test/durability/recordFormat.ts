/**
 * Adds a format to `OldDirectories.ts`. The checkout must be of a build that writes this format.
 *
 *   node test/durability/recordFormat.ts FORMAT CHECKOUT
 */
import assert from "node:assert/strict"
import { execFileSync } from "node:child_process"
import { readFileSync, rmSync, writeFileSync } from "node:fs"
import { join, resolve } from "node:path"
import { brotliCompressSync, constants } from "node:zlib"
import { BrokerProcess, temporaryDirectory } from "../support/BrokerProcess.ts"
import { Peer } from "../support/raw/Peer.ts"
import { batchOf, createTopic, deleteTopic, produce } from "../support/raw/Requests.ts"
import { imageOf } from "./DirectoryImage.ts"
import { archiveOf, NO_EXPIRATION, OLD_FORMATS, setClockBack, TIMES, unpack } from "./OldDirectories.ts"

const format = Number(process.argv[2])
const previous = OLD_FORMATS.findLast((one) => one < format)
assert(previous !== undefined && process.argv[3] !== undefined, "Pass a format number and a checkout.")
setClockBack()
const root = temporaryDirectory()
const { directory, image: before } = unpack(previous, root)
const entry = resolve(process.argv[3], "packages/cli/bin/chronik-effect.js")
const broker = await BrokerProcess.make({ dataDir: directory, args: NO_EXPIRATION, entry })
try {
  await broker.start()
  assert.deepEqual(await imageOf(broker.port, TIMES), before)
  using peer = await Peer.connect(broker.port)
  for (const name of [`format-${format}`, "deleted-again"]) {
    // The broker's clock is set back, so these records come from its future.
    const topic = await createTopic(peer, name, {
      "retention.ms": "-1",
      "message.timestamp.after.max.ms": `${2 ** 50}`
    })
    // A large batch goes straight to a segment file, and the small one stays in the WAL.
    for (const size of [300_000, 10])
      assert.equal((await produce(peer, topic, batchOf([name.padEnd(size, ".")]))).errorCode, 0)
    if (name === "deleted-again") await deleteTopic(peer, topic)
  }
  writeFileSync(join(root, "images.json"), JSON.stringify({ killed: await imageOf(broker.port, TIMES) }))
  await broker.end("SIGKILL")
  assert.equal(JSON.parse(readFileSync(join(directory, "node.json"), "utf8")).format, format)
  // The upgrade from format 10 sets a deleted topic's folder aside, and `salvage` would bring that topic back.
  const flags = ["--sparse", "--hole-detection=raw", "--exclude=lock", "--exclude=deleted-again-*.stray"]
  const archive = execFileSync("tar", ["-c", ...flags, "-C", root, "killed", "images.json"], { maxBuffer: 2 ** 30 })
  writeFileSync(archiveOf(format), brotliCompressSync(archive, { params: { [constants.BROTLI_PARAM_QUALITY]: 9 } }))
} finally {
  await broker.end()
  rmSync(root, { recursive: true })
}
