/**
 * Maps the ids that Kafka generates to the ids that chronik-effect generates.
 *
 * Each broker generates its own ids for topics, members, producers and fetch sessions. Two ids become a pair when they
 * first appear at the same position in two responses. From then on, they must always appear together. If one broker
 * reuses an id where the other generates a new one, that is a difference.
 */
export type Kind = "uuid" | "member" | "producer" | "session" | "cluster" | "path"

export class IdMapping {
  readonly #ours = new Map<string, unknown>()
  readonly #kafka = new Map<string, unknown>()

  /** Returns whether the two ids can correspond. If both are new, they become a pair, unless `look` is set. */
  matches(kind: Kind, kafka: unknown, ours: unknown, look = false): boolean {
    const kafkaKey = `${kind} ${kafka}`
    const oursKey = `${kind} ${ours}`
    const known = this.#ours.get(kafkaKey)
    if (known !== undefined || this.#kafka.has(oursKey)) return known === ours && this.#kafka.get(oursKey) === kafka
    if (look) return true
    this.#ours.set(kafkaKey, ours)
    this.#kafka.set(oursKey, kafka)
    return true
  }

  /** Translates Kafka's id to chronik-effect's. An id that neither broker generated is the same for both. */
  toOurs<A>(kind: Kind, kafka: A): A {
    return (this.#ours.get(`${kind} ${kafka}`) as A | undefined) ?? kafka
  }
}
