/** Definitions of the `acl` commands. */
import type { Argument, Command, Flag, Groups } from "../../args/Command.ts"
import { CLUSTER, JSON_OUTPUT, USER, YES } from "../../connect/ClientFlags.ts"

const RESOURCES: ReadonlyArray<Flag> = [
  { name: "topic", value: "NAME", doc: "Topic", repeated: true },
  { name: "group", value: "NAME", doc: "Consumer group", repeated: true },
  { name: "transactional-id", value: "NAME", doc: "Transactional ID", repeated: true },
  {
    name: "subject",
    value: "NAME",
    doc: "Subject of the schema registry; stored as the topic resource /subjects/NAME",
    repeated: true
  },
  { name: "token", value: "NAME", doc: "Delegation token ID", repeated: true },
  {
    name: "user-principal",
    value: "NAME",
    doc:
      "User as a resource, such as User:alice. Controls who may create or describe delegation tokens for that " +
      "user",
    repeated: true
  },
  { name: "cluster", doc: "The cluster itself" }
]
const HOST_FILTER: Flag = { name: "host", value: "ADDRESS", doc: "Only ACLs for this client address" }
const PRINCIPAL: Argument = {
  name: "principal",
  doc: "A principal such as User:alice, or just alice; User:* means all users"
}
const OPERATIONS: Argument = {
  name: "operations",
  doc: "Comma-separated operations, such as read, write, create, delete, alter, describe, alter-configs or all, or tasks"
}
const DEAD_LETTER: Flag = {
  name: "dead-letter",
  value: "TOPIC",
  doc: "Dead-letter topic of the tasks work and redrive",
  fallback: "dlq. and the group's name"
}
const FLAG_GROUPS: Groups = {
  Flags: "host deny yes dry-run json",
  Resources: [...RESOURCES, DEAD_LETTER].map(({ name }) => name).join(" ")
}
const TASKS =
  "A task stands for all the permissions that it needs: produce, consume, and the job queue's send, work and redrive. " +
  "The queue's tasks include its own topics for the given --topic and --group, and an operation in the same list applies to those too."

/** `--user` may repeat here, because `--user User:alice` is also accepted for `--user-principal User:alice`. */
const COMMON: ReadonlyArray<Flag> = [
  JSON_OUTPUT,
  ...CLUSTER.map((flag) => (flag === USER ? { ...flag, repeated: true } : flag))
]
const PATTERNS =
  "Choose resources with --topic, --group and the other resource flags. A name can be a prefix such as 'orders-*', or '*' for all names."
const USER_AS_RESOURCE =
  "--user is the user that this command authenticates as. --user-principal is a resource flag, needed only for ACLs " +
  "that control access to a user's delegation tokens. For backward compatibility, --user is treated as " +
  '--user-principal if its value contains a colon or ends in "*".'

export const acl: Command = {
  name: "acl",
  doc: "Control who may read, write and administer (ACLs)",
  notes: ["These commands work with any Kafka-compatible cluster that has an authorizer."],
  flags: [],
  examples: [["Allow alice to produce to a topic", "chronik-effect acl add alice write --topic orders"]],
  subcommands: [
    {
      name: "list",
      synonym: "ls",
      doc: "List ACLs",
      notes: [PATTERNS, USER_AS_RESOURCE],
      arguments: [{ ...PRINCIPAL, optional: true }],
      flags: [...RESOURCES, HOST_FILTER, ...COMMON],
      examples: [
        ["List all ACLs", "chronik-effect acl list"],
        ["List alice's ACLs on one topic", "chronik-effect acl list alice --topic orders"]
      ],
      changes: "nothing",
      run: async (parsed) => (await import("./Acl.ts")).list(parsed)
    },
    {
      name: "add",
      doc: "Allow or deny operations for a principal",
      notes: [PATTERNS, TASKS, USER_AS_RESOURCE],
      arguments: [PRINCIPAL, OPERATIONS],
      flags: [
        ...RESOURCES,
        DEAD_LETTER,
        { name: "host", value: "ADDRESS", doc: "Apply only to clients at this address", fallback: "any address" },
        { name: "deny", doc: "Deny the operations. A deny rule overrides any allow rule" },
        YES,
        ...COMMON
      ],
      flagGroups: FLAG_GROUPS,
      examples: [
        ["Allow alice to produce to a topic", "chronik-effect acl add alice write --topic orders"],
        [
          "Allow bob to consume: a consumer needs access to its topics and its group",
          "chronik-effect acl add bob read --topic 'orders-*' --group billing"
        ],
        ["Allow a team to use job queues", "chronik-effect acl add hr send,work,redrive --topic 'hr.*' --group 'hr.*'"]
      ],
      changes: "by-default",
      run: async (parsed) => (await import("./Acl.ts")).add(parsed)
    },
    {
      name: "remove",
      doc: "Remove all matching ACLs",
      notes: [PATTERNS, TASKS, USER_AS_RESOURCE],
      arguments: [PRINCIPAL, { ...OPERATIONS, optional: true }],
      flags: [
        ...RESOURCES,
        DEAD_LETTER,
        HOST_FILTER,
        { name: "deny", doc: "Only ACLs that deny" },
        { name: "if-exists", doc: "Do not fail if an ACL does not exist" },
        YES,
        ...COMMON
      ],
      flagGroups: { ...FLAG_GROUPS, Flags: "host deny if-exists yes dry-run json" },
      examples: [
        ["Remove one ACL", "chronik-effect acl remove alice write --topic orders"],
        ["Remove all of bob's ACLs", "chronik-effect acl remove bob"]
      ],
      changes: "by-default",
      run: async (parsed) => (await import("./Acl.ts")).remove(parsed)
    },
    {
      name: "test",
      doc: "Check whether a principal may perform an operation",
      notes: [
        "Tests one operation on one resource, and prints the rule that decides the result. Exits with 1 if access is denied.",
        USER_AS_RESOURCE
      ],
      arguments: [PRINCIPAL, { name: "operation", doc: "An operation, such as read or write" }],
      flags: [
        ...RESOURCES.map((flag) => ({ ...flag, repeated: false })),
        { name: "host", value: "ADDRESS", doc: "Client address to test", fallback: "127.0.0.1" },
        ...COMMON
      ],
      examples: [["Check whether alice may read a topic", "chronik-effect acl test alice read --topic orders"]],
      changes: "nothing",
      run: async (parsed) => (await import("./Acl.ts")).test(parsed)
    }
  ]
}
