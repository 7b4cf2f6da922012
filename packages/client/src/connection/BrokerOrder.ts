/**
 * The order in which a client tries brokers for a call that any of them can serve. It stays with one broker until that
 * fails, is silent, or gives a useless answer. Passing over a broker twice is the same as once, so concurrent retries do
 * not cycle back.
 */
import { type Address, keyOf } from "./ClientOptions.ts"

export class BrokerOrder {
  readonly #bootstrap: ReadonlyArray<Address>
  readonly #isLate: (address: Address) => boolean
  readonly #everListed = new Set<string>()
  /** The turn in which each address was last passed over. */
  readonly #passed = new Map<string, number>()
  #listed: ReadonlySet<string> = new Set()
  /** The listed brokers, and then the rest of the bootstrap list. */
  #all: ReadonlyMap<string, Address> = new Map()
  #turn = 0

  /** `isLate` returns whether a broker owes a response, which another request would have to wait for. */
  constructor(bootstrap: ReadonlyArray<Address>, isLate: (address: Address) => boolean) {
    this.#bootstrap = bootstrap
    this.#isLate = isLate
    this.list([])
  }

  list(brokers: ReadonlyArray<Address>): void {
    this.#listed = new Set(brokers.map(keyOf))
    for (const key of this.#listed) this.#everListed.add(key)
    this.#all = new Map([...brokers, ...this.#bootstrap].map((address) => [keyOf(address), address]))
  }

  /** An address that was never listed may be another name of a listed broker, so its absence means nothing. */
  wasListed(key: string): boolean {
    return this.#everListed.has(key)
  }

  passOver(key: string): void {
    this.#passed.set(key, ++this.#turn)
  }

  get late(): ReadonlyArray<string> {
    return [...this.#all].flatMap(([key, address]) => (this.#isLate(address) ? key : []))
  }

  next(except: ReadonlyArray<string>): ReadonlyArray<Address> {
    const ranked = [...this.#all].flatMap(([key, address]) => {
      if (except.includes(key)) return []
      const isUnlisted = this.wasListed(key) && !this.#listed.has(key)
      return { address, rank: this.#isLate(address) ? 2 : Number(isUnlisted), turn: this.#passed.get(key) ?? 0 }
    })
    return ranked.sort((a, b) => a.rank - b.rank || a.turn - b.turn).map(({ address }) => address)
  }
}
