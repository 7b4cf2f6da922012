/**
 * Data directories that earlier builds wrote, each with the image that the same build served.
 *
 * The format 2 directory has topics with every codec; compacted, deleted, recreated, extended and emptied topics; names
 * of 249 characters; flushed files and an unflushed WAL tail; idempotent producers; groups of both protocols, with and
 * without members; configs and quotas. Each later build has opened its predecessor's directory and added to it
 * (`recordFormat.ts`). `killed` is the directory after `kill -9`, and `clean` (format 2 only) after a graceful shutdown.
 */
import { execFileSync } from "node:child_process"
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { brotliDecompressSync } from "node:zlib"
import { FORMAT_BASE } from "@chronik-effect/core/metadata/MetadataImage.ts"

/** No build wrote format 3. The last one is the previous release's. */
export const OLD_FORMATS = [2, ...Array.from({ length: FORMAT_BASE - 3 }, (_, i) => 4 + i)]

const FIRST = 1_750_000_000_000
/** The timestamps that an image looks up. */
export const TIMES = {
  times: [0, 1000, 1001, 5000, 5001, 9000, 9001].map((ms) => FIRST + ms),
  settled: [0, 17, 39, 40].map((ms) => FIRST + ms)
}
/** The records are as old as the archives. */
export const UNEXPIRING = { "offsets.retention.minutes": 100_000_000, "producer.id.expiration.ms": 2_147_483_647 }
export const NO_EXPIRATION = Object.entries(UNEXPIRING).flatMap(([name, value]) => ["--set", `${name}=${value}`])

/** The time since the day of the recording. */
export const AGE_MS = Date.now() - Date.UTC(2026, 11, 28, 12)

/** Makes child processes run on the day of the recording, because no setting keeps a producer id for over 25 days. Returns the undo. */
export const setClockBack = () => {
  // The bundle ignores a `Date.now` that does not look built in.
  const source = `const { now } = Date; Date.now = () => now() - (${AGE_MS}); Date.now.toString = () => String(now)`
  const before = process.env.NODE_OPTIONS ?? ""
  process.env.NODE_OPTIONS = `--import data:text/javascript,${encodeURIComponent(source)}`
  return () => {
    process.env.NODE_OPTIONS = before
  }
}

export const archiveOf = (format: number) => join(import.meta.dirname, "testdata", `format-${format}.tar.br`)

export const unpack = (format: number, root: string, name = "killed") => {
  const input = brotliDecompressSync(readFileSync(archiveOf(format)))
  execFileSync("tar", ["-x", "-f", "-", "-C", root, name, "images.json"], { input })
  const image: object = JSON.parse(readFileSync(join(root, "images.json"), "utf8"))[name]
  return { directory: join(root, name), image }
}

/** The folders `node-1` to `node-3` of a cluster that version 0.2.0 has held at format 14 (`recordHeldCluster.ts`). */
export const HELD_CLUSTER = join(import.meta.dirname, "testdata", "held-cluster.tar.br")
/** The records of its topic `orders`. The group `billing` has committed offset 2. */
export const HELD_RECORDS = ["one", "two", "three"]

export const unpackHeldCluster = (root: string): void =>
  void execFileSync("tar", ["-x", "-f", "-", "-C", root], { input: brotliDecompressSync(readFileSync(HELD_CLUSTER)) })
