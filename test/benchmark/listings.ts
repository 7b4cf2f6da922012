/** Measures MinIO's CPU time for a point's requests, with flat and with sharded names. Needs Linux, and `minio` on PATH. */
import { linkSync, mkdirSync, readFileSync, writeFileSync } from "node:fs"
import { formatEntryName, keyOf } from "@chronik-effect/core/archive/Names.ts"
import { listEntries } from "@chronik-effect/transfer/archive/Journal.ts"
import { openStore } from "@chronik-effect/transfer/objects/Open.ts"
import { Effect } from "effect"
import { BUCKET } from "../../packages/transfer/test/objects/Endpoint.ts"
import { startRealServer } from "../../packages/transfer/test/objects/RealServers.ts"

const WEEK_ENTRIES = 120_960
const POINTS = 20
const ID = "0123456789abcdef"
const minio = await startRealServer("minio")

const cpuMs = (): number => {
  const fields = readFileSync(`/proc/${minio.pid}/stat`, "utf8").split(" ")
  return 10 * (Number(fields[13]) + Number(fields[14]))
}

const measure = Effect.fnUntraced(function* (entries: number, isSharded: boolean) {
  const timeline = `${isSharded ? "sharded" : "flat"}-${entries}`
  const store = yield* openStore(minio.location("p"), minio.environment)
  const nameAt = (i: number) =>
    ({ sequence: 1_000 + i, timeMs: 1.8e12, kind: "point", writer: ID, id: ID, parent: ID, isSharded }) as const
  const keyAt = (i: number): string => keyOf(timeline, "journal", formatEntryName(nameAt(i)))
  const folderAt = (i: number): string => `/proc/${minio.pid}/cwd/data/${BUCKET}/p/${keyAt(i)}`
  yield* store.put(keyAt(0), [new Uint8Array(300)])
  // Uploading a week's entries would take minutes, so they are links in MinIO's own directory.
  const object = readFileSync(`${folderAt(0)}/xl.meta`)
  for (let i = 1; i < entries; i++) {
    mkdirSync(folderAt(i), { recursive: true })
    if (i % 1_000 === 0) writeFileSync(`${folderAt(i)}/xl.meta`, object)
    else linkSync(`${folderAt(i - 1)}/xl.meta`, `${folderAt(i)}/xl.meta`)
  }
  const startMs = cpuMs()
  for (let i = entries; i < entries + POINTS; i++) {
    const names = yield* listEntries(store, timeline, "journal", nameAt(i - 1))
    if (names.length !== 1) throw new Error(`The journal ends with ${names.length} entries instead of one.`)
    yield* store.put(keyAt(i), [new Uint8Array(300)])
  }
  console.log(`${timeline}: ${(cpuMs() - startMs) / POINTS} ms per point`)
}, Effect.scoped)

await Effect.runPromise(
  Effect.all([measure(1, false), measure(WEEK_ENTRIES, true), measure(WEEK_ENTRIES, false)])
).finally(minio.close)
