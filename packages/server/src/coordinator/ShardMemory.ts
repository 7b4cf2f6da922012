/** A coordinator shard's place in the node's `MemoryAccount`. Each state machine that the shard loads has its own ledger. */
import type { Ledger, MemoryAccount, Room, Tenancy } from "@chronik-effect/core/memory/MemoryAccount.ts"
import type { Caller } from "@chronik-effect/core/memory/RecentAdders.ts"
import type { BytesByKind } from "@chronik-effect/core/memory/StateKinds.ts"

export class ShardMemory {
  readonly #account: MemoryAccount
  readonly #tenancy: () => Tenancy
  #ledger: Ledger | undefined
  /** The size at the end of the last round. */
  #bytes: BytesByKind = {}

  constructor(account: MemoryAccount, tenancy: () => Tenancy) {
    this.#account = account
    this.#tenancy = tenancy
  }

  /** Begins a load, which the first `settle` ends. */
  open(): Room {
    this.close()
    this.#ledger = this.#account.open(() => this.#bytes, this.#tenancy)
    return this.#ledger
  }

  decidingFor(caller: Caller | undefined): void {
    if (this.#ledger !== undefined) this.#ledger.caller = caller
  }

  /** Takes the state machine's size while nothing is uncommitted. */
  settle(bytes: BytesByKind = {}): void {
    if (this.#ledger === undefined) return
    this.#bytes = bytes
    this.#ledger.settle()
    this.#account.loaded(this.#ledger)
  }

  close(): void {
    if (this.#ledger !== undefined) this.#account.close(this.#ledger)
    this.#ledger = undefined
    this.#bytes = {}
  }
}
