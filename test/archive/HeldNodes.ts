/**
 * The disks and archives of nodes that version 0.2.0 held at an older format, which this release only reads. Each has the
 * topic `orders`. `recordHeld.ts` made them.
 */
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { brotliDecompressSync } from "node:zlib"
import { type MemoryImage, MemoryPages } from "@chronik-effect/server/io/disk/DiskMemory.ts"
import { MemoryStore } from "../../packages/transfer/test/objects/MemoryStore.ts"
import type { Topic } from "../support/raw/Requests.ts"

/**
 * - `untiered`: archive format 2, with one point for each of the records "a", "b" and "c".
 * - `tiered`: the same, but the records are in a tier.
 * - `flat`: archive format 2, with more entries than a shard takes. Each adds one record "v".
 * - `skipped`: archive format 3. The node was restored from a tiered one, and skipped the damaged first of "a" and "b".
 */
export type HeldName = "untiered" | "tiered" | "flat" | "skipped"

/** Bytes are in base64. */
export interface Recording {
  readonly topic: Topic
  readonly objects: ReadonlyArray<readonly [key: string, bytes: string]>
  readonly files: ReadonlyArray<readonly [path: string, size: number, start: string]>
  readonly directories: ReadonlyArray<string>
}

export const FLAT_RECORDS = 1_010

export const heldPathOf = (name: HeldName): string => join(import.meta.dirname, "testdata", `held-${name}.json.br`)

export const heldNode = (name: HeldName): { store: MemoryStore; disk: MemoryImage; topic: Topic } => {
  const { topic, objects, files, directories }: Recording = JSON.parse(
    String(brotliDecompressSync(readFileSync(heldPathOf(name))))
  )
  const store = new MemoryStore()
  for (const [key, bytes] of objects) store.objects.set(key, Uint8Array.fromBase64(bytes))
  const disk: MemoryImage = { files: new Map(), directories: new Set(directories) }
  for (const [path, size, start] of files) {
    const [pages, bytes] = [new MemoryPages(), Uint8Array.fromBase64(start)]
    pages.write(bytes, 0, bytes.length, 0)
    pages.size = size
    disk.files.set(path, pages)
  }
  return { store, disk, topic }
}
