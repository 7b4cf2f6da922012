/**
 * Derives the permissions of a task from its topic and group. `acl add`, the advice in denials and the manual's table all
 * come from here. A copy of a job gets the protection of its original, so every name contains that topic or that group.
 */
import { lettersGroupOf } from "@chronik-effect/core/model/LettersGroup.ts"
import { DEAD_LETTER_PREFIX, REDRIVE_PREFIX, RETRY_PREFIX, WAIT_PREFIX } from "@chronik-effect/core/model/TopicRoles.ts"
import { Operation, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import type { Need, OperationName } from "@chronik-effect/core/security/Denial.ts"
import { deadLetterTopicOf, readableOf, redriveLogOf, retryTopicOf, waitTopicOf } from "./JobTopics.ts"

export const TASKS = ["produce", "consume", "send", "work", "redrive"] as const
export type Task = (typeof TASKS)[number]

/** One name, or all that start with it. */
export interface Names {
  readonly name: string
  readonly isPrefix?: boolean | undefined
}

export interface TaskNames {
  readonly topic: Names
  /** A queue's group is named after its topic by default. A consumer needs none. */
  readonly group?: Names | undefined
  /** Replaces the group's default dead-letter topic. */
  readonly deadLetter?: Names | undefined
  /** Only for a producer. The queue names its own. */
  readonly transactionalId?: Names | undefined
}

export interface Grant extends Need, Names {
  /** Why the task needs it, for the manual. */
  readonly purpose: string
}

const on =
  (resourceType: ResourceType) =>
  (names: Names | undefined, operations: ReadonlyArray<OperationName>, purpose: string): ReadonlyArray<Grant> =>
    names === undefined ? [] : operations.map((one) => ({ ...names, resourceType, operation: Operation[one], purpose }))

const onTopic = on(ResourceType.TOPIC)
const onGroup = on(ResourceType.GROUP)
const onTransaction = on(ResourceType.TRANSACTIONAL_ID)

const derived = ({ name, isPrefix }: Names, prefix: string, nameOf: (name: string) => string): Names => ({
  name: isPrefix ? prefix + name : nameOf(name),
  isPrefix
})

const retriesOf = (group: Names, topic: Names): Names =>
  group.isPrefix
    ? { name: RETRY_PREFIX + group.name, isPrefix: true }
    : derived(topic, `${RETRY_PREFIX}${group.name}.`, (name) => retryTopicOf(group.name, name))

/** Creating a topic includes keeping its limits as high as those of the job topic. */
const MAINTAIN: ReadonlyArray<OperationName> = ["CREATE", "WRITE", "ALTER_CONFIGS"]

export function permissionsOf(task: Task, names: TaskNames): ReadonlyArray<Grant> {
  const { topic, group = topic, deadLetter = derived(group, DEAD_LETTER_PREFIX, deadLetterTopicOf) } = names
  const delayed = derived(topic, WAIT_PREFIX, waitTopicOf)
  const retries = retriesOf(group, topic)
  const waiting = derived(retries, WAIT_PREFIX, waitTopicOf)
  const marks = derived(group, REDRIVE_PREFIX, redriveLogOf)
  switch (task) {
    case "produce":
      return [
        ...onTopic(topic, ["CREATE", "WRITE"], "Create the topic, and write records"),
        ...onTransaction(names.transactionalId, ["WRITE"], "Write in transactions")
      ]
    case "consume":
      return [
        ...onTopic(topic, ["READ"], "Read records"),
        ...onGroup(names.group, ["READ"], "Join the group, and commit")
      ]
    case "send":
      return [
        ...onTopic(topic, ["CREATE", "WRITE", "DESCRIBE_CONFIGS"], "Create the topic, and send jobs"),
        ...onTopic(delayed, ["CREATE", "WRITE", "DESCRIBE_CONFIGS"], "Store delayed jobs")
      ]
    case "work":
      return [
        ...onTopic(topic, ["CREATE", "READ", "WRITE", "DESCRIBE_CONFIGS"], "Take jobs, and add delayed ones when due"),
        ...onGroup(group, ["READ", "ALTER_CONFIGS"], "Join and configure the group"),
        ...onTopic(deadLetter, MAINTAIN, "Store dead letters"),
        ...onTopic(retries, [...MAINTAIN, "READ"], "Store and take retries"),
        ...onTopic(waiting, [...MAINTAIN, "READ", "DELETE"], "Store retries until they are due, and move them"),
        ...onTopic(delayed, ["READ", "WRITE", "DELETE", "DESCRIBE_CONFIGS"], "Move delayed jobs"),
        ...[waiting, delayed].flatMap((one) => onGroup(one, ["READ"], "Elect the worker that moves jobs")),
        ...[waiting, delayed].flatMap((one) => onTransaction(one, ["WRITE"], "Move each job exactly once"))
      ]
    case "redrive":
      return [
        ...onGroup(group, ["READ", "DESCRIBE_CONFIGS"], "Find the group's topics, and make it read its retries"),
        ...[topic, deadLetter].flatMap((one) => onTopic(one, ["READ", "DESCRIBE_CONFIGS"], "Read dead jobs")),
        ...onTopic(retries, [...MAINTAIN, "READ"], "Return dead jobs to the group"),
        ...onTopic(marks, ["CREATE", "READ", "WRITE"], "Mark letters as redriven or discarded"),
        ...onTransaction(marks, ["WRITE"], "Redrive each job exactly once"),
        ...onGroup({ ...deadLetter, name: lettersGroupOf(deadLetter.name) }, ["READ"], "Let marked letters expire"),
        ...[waiting, delayed].flatMap((one) => onTopic(one, ["READ"], "List waiting jobs")),
        ...[waiting, delayed].flatMap((one) => onGroup(one, ["DESCRIBE"], "See which jobs have been moved"))
      ]
  }
}

/** Returns why no prefix covers the copies of these jobs without those of others. Whole names always work. */
export function obstacleTo(task: Task, names: TaskNames): string | undefined {
  const prefixes = permissionsOf(task, names).flatMap(({ name, isPrefix }) => (isPrefix ? name : []))
  if (prefixes.includes(RETRY_PREFIX) && names.topic.name !== "")
    return "Retries and dead letters are named after their group, so all groups would include the jobs of every topic. Name the groups, or their prefix."
  if (prefixes.some((name) => name.startsWith(WAIT_PREFIX) && readableOf(name) !== name))
    return 'The names of the queue\'s topics are limited in length, and keep only ASCII letters, digits, ".", "_" and "-", so no prefix fits exactly. Name each topic and group in full.'
  return undefined
}
