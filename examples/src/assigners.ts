// assigners.ts
import kafkajs, { type PartitionAssigner } from "kafkajs"

const { roundRobin } = kafkajs.PartitionAssigners

/** Offers KafkaJS's assignor under its own name, and under the name that other clients use. */
export const partitionAssigners: Array<PartitionAssigner> = [
  roundRobin,
  (context) => ({ ...roundRobin(context), name: "roundrobin" })
]
