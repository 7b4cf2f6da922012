/**
 * Checks transfers of money between partitions. Each transfer is one transaction with a record in two partitions. A
 * read_committed consumer must find both records or neither, each at most once: both if the commit was acknowledged,
 * and neither after an abort. The transaction also commits an offset under its transactional id, which must take effect
 * only if the transaction commits.
 */
import { Violation } from "../check/Checker.ts"

type Fate = "open" | "committed" | "aborted"

interface Transfer {
  readonly transactionalId: string
  /** Increases with each transfer. */
  readonly offset: number
  readonly partitions: ReadonlyArray<number>
  /** "open" means that the client has not learned the outcome. */
  fate: Fate
  readonly seen: Set<number>
}

export class BankHistory {
  readonly #transfers = new Map<string, Transfer>()
  committed = 0
  onCommit: (id: string) => void = () => {}

  begins(id: string, partitions: ReadonlyArray<number>, transactionalId = "", offset = -1): void {
    this.#transfers.set(id, { partitions, transactionalId, offset, fate: "open", seen: new Set() })
  }

  ends(id: string, fate: "committed" | "aborted"): void {
    const transfer = this.#transfers.get(id)!
    transfer.fate = fate
    if (fate === "committed") this.onCommit(id)
    if (fate === "committed") this.committed++
    else if (transfer.seen.size > 0) this.#broken("aborted-seen", id, "was aborted, but a consumer has read it")
  }

  /** Records a read by a read_committed consumer, which reads each offset once. */
  reads(id: string, partition: number): void {
    const transfer = this.#transfers.get(id)
    if (transfer?.partitions.includes(partition) !== true) {
      return this.#broken("record-foreign", id, `is in partition ${partition}, but was never sent there`)
    }
    if (transfer.fate === "aborted")
      this.#broken("aborted-seen", id, `was aborted, and is read in partition ${partition}`)
    transfer.seen.add(partition)
  }

  /** Checks the final contents. `found` has all transfer ids, by partition. */
  check(found: ReadonlyArray<ReadonlyArray<string>>): void {
    const places = new Map<string, Array<number>>()
    found.forEach((ids, partition) => {
      for (const id of ids) {
        const at = places.get(id) ?? []
        if (at.includes(partition)) this.#broken("record-doubled", id, `is twice in partition ${partition}`)
        places.set(id, [...at, partition])
        this.reads(id, partition)
      }
    })
    for (const [id, { partitions, fate }] of this.#transfers) {
      const at = places.get(id) ?? []
      if (at.length !== partitions.length && at.length > 0) {
        this.#broken("transfer-halved", id, `is in partition ${at} only, and went to ${partitions}`)
      }
      if (fate === "committed" && at.length === 0) this.#broken("record-lost", id, "was committed, and is not there")
    }
  }

  /** Checks the final offset that is committed under a transactional id, or -1 if there is none. */
  checkOffset(transactionalId: string, found: number): void {
    let last = -1
    let isKnown = found === -1
    for (const [id, { transactionalId: of, offset, fate }] of this.#transfers) {
      if (of !== transactionalId) continue
      if (fate === "committed") last = Math.max(last, offset)
      if (offset !== found) continue
      isKnown = true
      if (fate === "aborted") this.#broken("aborted-seen", id, `was aborted, and its offset ${found} is committed`)
    }
    if (isKnown && found >= last) return
    throw new Violation(
      "offset-lost",
      `${transactionalId} committed offset ${last} in a transaction, but the coordinator returns ${found}`
    )
  }

  #broken(rule: string, id: string, what: string): void {
    throw new Violation(rule, `transfer ${id} ${what}`)
  }
}
