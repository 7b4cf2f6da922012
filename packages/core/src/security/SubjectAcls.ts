/**
 * ACLs for the schema registry's subjects. Kafka's protocol has no resource type for them, so a subject is a topic
 * resource with a name that no topic can have. Every tool that manages Kafka's ACLs can therefore manage these too.
 */
export const SUBJECT_PREFIX = "/subjects/"
