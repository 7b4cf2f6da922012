/**
 * Checks the metadata that each node has applied. Applied entries are committed, so every node that reaches the same
 * log offset must have the same image, across restarts too. An entry that was wrongly considered durable shows up as a
 * different image. A node that led a term must also remember that term, because it voted in it.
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
  /** By log offset: the first node that reached it, and the hash of its image. */
  readonly #seen = new Map<number, Seen>()
  /** By node: the last image that was checked. */
  readonly #last = new Map<number, MetadataImage>()
  /** By node: the last term that it led. */
  readonly #led = new Map<number, number>()

  /** Checks a node's current term. */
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
      `node ${node} has different metadata at offset ${image.offset} than node ${first.node} had: one of them ` +
        "applied an uncommitted entry"
    )
  }
}
