/** Topics as the group state machine sees them, controlled by a test. A recreated topic gets a new id. */
import type { TopicsView, TopicView } from "../../../src/group/state/ConsumerEnvironment.ts"

/** Returns a readable UUID: the name padded with zeros. */
export const topicIdOf = (name: string, life = 0): string => (name + (life === 0 ? "" : `_${life}`)).padEnd(22, "A")

/** Topic names in tests contain no underscores or capital letters. */
export const nameOf = (topicId: string): string => topicId.replace(/(_\d+)?A*$/, "")

export class FakeTopics implements TopicsView {
  version = 0
  readonly #byName = new Map<string, TopicView>()
  readonly #byId = new Map<string, TopicView>()
  readonly #lives = new Map<string, number>()

  /** A count of 0 deletes the topic. */
  set(name: string, partitions: number): void {
    this.version++
    const before = this.#byName.get(name)
    if (partitions === 0) {
      if (before !== undefined) this.#byId.delete(before.topicId)
      this.#byName.delete(name)
      this.#lives.set(name, (this.#lives.get(name) ?? 0) + 1)
      return
    }
    const topicId = before?.topicId ?? topicIdOf(name, this.#lives.get(name) ?? 0)
    const topic = { name, topicId, partitions }
    this.#byName.set(name, topic)
    this.#byId.set(topicId, topic)
  }

  topic(name: string): TopicView | undefined {
    return this.#byName.get(name)
  }

  topicById(topicId: string): TopicView | undefined {
    return this.#byId.get(topicId)
  }

  names(): Iterable<string> {
    return this.#byName.keys()
  }
}
