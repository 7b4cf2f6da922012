/**
 * The metadata as each node has applied it: what is applied is committed, so whoever comes to the same place of the log, in whichever life,
 * has the same there. What was taken for durable and was not shows as another history. And who has led in a term remembers it: it voted.
 */
import { crc32 } from "node:zlib"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { encodeSnapshot } from "@chronik-effect/core/metadata/Snapshot.ts"
import { Violation } from "../check/Checker.ts"

interface Seen {
  readonly node: number
  readonly hash: number
}

export class MetadataWatch {
  /** By place of the log: who came there first, and with what. */
  readonly #seen = new Map<number, Seen>()
  /** By node: what was looked at last. */
  readonly #last = new Map<number, MetadataImage>()
  /** By node: the last term that it has led in. */
  readonly #led = new Map<number, number>()

  /** The term that a node is in. */
  isIn(node: number, term: number, leads: boolean): void {
    const led = this.#led.get(node) ?? 0
    if (leads) this.#led.set(node, Math.max(led, term))
    if (term >= led) return
    throw new Violation(
      "vote-forgotten",
      `node ${node} has led the metadata log in term ${led}, and is in term ${term}`
    )
  }

  wiped(node: number): void {
    this.#led.delete(node)
  }

  look(node: number, image: MetadataImage): void {
    if (this.#last.get(node) === image) return
    this.#last.set(node, image)
    const hash = crc32(encodeSnapshot(image))
    const first = this.#seen.get(image.offset)
    if (first === undefined) return void this.#seen.set(image.offset, { node, hash })
    if (first.hash === hash) return
    throw new Violation(
      "metadata-differs",
      `node ${node} has other metadata at ${image.offset} than node ${first.node} had: one of them took for committed what was not`
    )
  }
}
