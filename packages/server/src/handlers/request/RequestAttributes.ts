/** The span attributes of a Kafka request. They name the client and the subject of the request, but never its content. */
import { Predicate } from "effect"
import type { RequestContext } from "./Handler.ts"

const textOf = (value: unknown, field: string): string | undefined =>
  Predicate.hasProperty(value, field) && typeof value[field] === "string" ? value[field] : undefined

/** Returns the topic's name if the request is about exactly one topic. */
const topicOf = (body: unknown): string | undefined =>
  Predicate.hasProperty(body, "topics") && Array.isArray(body.topics) && body.topics.length === 1
    ? textOf(body.topics[0], "name")
    : undefined

/** `body` is the decoded request of any API. Kafka's messages use the same field names throughout. */
export const requestAttributes = (body: unknown, context: RequestContext): Record<string, unknown> => ({
  "messaging.system": "kafka",
  "messaging.client.id": context.clientId,
  "messaging.destination.name": topicOf(body),
  "messaging.consumer.group.name": textOf(body, "groupId"),
  "client.address": context.host,
  "chronik.api.version": context.apiVersion,
  "chronik.transactional_id": textOf(body, "transactionalId")
})
