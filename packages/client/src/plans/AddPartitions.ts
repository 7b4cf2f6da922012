/** The plan for adding partitions to a topic. */
import * as Admin from "../Admin.ts"
import type { TopicMetadata } from "../KafkaClient.ts"
import { type ChangeOf, counted, type Kind } from "./Plan.ts"

export const addPartitions: Kind<ChangeOf<"addPartitions">, TopicMetadata | undefined> = {
  observe: (client, { topic }, look) => look(`topic ${topic}`, Admin.findTopic(client, topic)),
  decide: (seen, change) => {
    const { topic, partitions: to } = change
    const from = seen?.partitions.length
    return {
      change,
      effects: [{ kind: "partitions", topic, from, to, text: `Topic ${topic} will have ${counted(to, "partition")}.` }],
      warnings: [],
      basis: { [`the id of topic ${topic}`]: seen?.topicId, [`the partition count of ${topic}`]: from?.toString() }
    }
  },
  perform: (client, { topic, partitions }) => Admin.addPartitions(client, topic, partitions)
}
