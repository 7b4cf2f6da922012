/**
 * Makes the recordings of `HeldNodes.ts` that are missing, with the sources of version 0.2.0.
 *
 *   node test/archive/recordHeld.ts CHECKOUT
 */
import assert from "node:assert/strict"
import { existsSync, writeFileSync } from "node:fs"
import { resolve } from "node:path"
import { brotliCompressSync, gunzipSync, gzipSync } from "node:zlib"
import type { MemoryImage } from "@chronik-effect/server/io/disk/DiskMemory.ts"
import { FLAT_RECORDS, type HeldName, heldPathOf, type Recording } from "./HeldNodes.ts"

const checkout = process.argv[2]
assert(checkout !== undefined, "Pass a checkout of version 0.2.0.")
const load = <Module>(path: string): Promise<Module> => import(resolve(checkout, path))
const { Effect } = await load<typeof import("effect")>("node_modules/effect/dist/index.js")
const { keysIn, newDisk, startNode } = await load<typeof import("./ArchivingNode.ts")>("test/archive/ArchivingNode.ts")
const { TIERED } = await load<typeof import("./TieredNode.ts")>("test/archive/TieredNode.ts")
const { createTopic } = await load<typeof import("../support/raw/Requests.ts")>("test/support/raw/Requests.ts")
const { MemoryStore } = await load<typeof import("../../packages/transfer/test/objects/MemoryStore.ts")>(
  "packages/transfer/test/objects/MemoryStore.ts"
)

const HELD = { holdsUpgrade: true }

async function written(values: string, configs = {}, settings: object = HELD) {
  const [store, disk] = [new MemoryStore(), newDisk()]
  await using node = await startNode(store, {}, disk, settings)
  const topic = await createTopic(node.peer, "orders", { ...configs, "retention.ms": "-1" })
  for (const value of values) await node.write(topic, value).then(() => Effect.runPromise(node.archive.trySync()))
  await node.sync()
  return { store, disk, topic }
}

/** A restore with a hold starts at the format of its point, so the point must look like one of archive format 3. */
async function skipped() {
  const { store, topic } = await written("ab", TIERED, {})
  for (const [key, bytes] of store.objects) {
    if (!/^timelines\/|\/(timeline$|journal\/|checkpoints\/)/.test(key)) continue
    const { start: _start, lastWrite: _lastWrite, ...rest } = JSON.parse(String(gunzipSync(bytes)))
    delete rest.state?.dataFormat
    store.objects.set(key, gzipSync(JSON.stringify({ ...rest, format: 3 })))
  }
  store.objects.delete(keysIn(store, "packs")[0]!)
  const disk = newDisk()
  await using node = await startNode(store, {}, disk, {
    ...HELD,
    restore: { from: store.location, skipsDamaged: true }
  })
  await node.sync()
  return { store, disk, topic }
}

const filesOf = ({ files }: MemoryImage): Recording["files"] =>
  Array.from(files, ([path, pages]) => {
    const bytes = new Uint8Array(pages.writtenSize)
    pages.read(bytes, 0, bytes.length, 0)
    return [path, pages.size, bytes.toBase64()]
  })

const MAKERS: Record<HeldName, () => ReturnType<typeof written>> = {
  untiered: () => written("abc"),
  tiered: () => written("abc", TIERED),
  flat: () => written("v".repeat(FLAT_RECORDS)),
  skipped
}

for (const [name, make] of Object.entries(MAKERS)) {
  const path = heldPathOf(name as HeldName)
  if (existsSync(path)) continue
  const { store, disk, topic } = await make()
  const objects = Array.from(store.objects, ([key, bytes]) => [key, bytes.toBase64()] as const)
  const recording: Recording = { topic, objects, files: filesOf(disk), directories: [...disk.directories] }
  writeFileSync(path, brotliCompressSync(JSON.stringify(recording)))
}
