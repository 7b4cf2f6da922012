/** The commands about who may do what. */
import type { Command, Flag } from "./args/Command.ts"
import { CLUSTER, JSON_OUTPUT, TIMEOUT } from "./ClientFlags.ts"

const NAME = "NAME[*]"

const RESOURCES: ReadonlyArray<Flag> = [
  { name: "topic", value: NAME, doc: "A topic; orders-* is every name that begins so, * every topic", repeated: true },
  { name: "group", value: NAME, doc: "A consumer group", repeated: true },
  { name: "transactional-id", value: NAME, doc: "A transactional id", repeated: true },
  { name: "token", value: NAME, doc: "A delegation token", repeated: true },
  {
    name: "user",
    value: NAME,
    doc: "With User: in front, a user for whom others make tokens: User:alice",
    repeated: true
  },
  { name: "cluster", doc: "The cluster itself" }
]
const HOST: Flag = { name: "host", value: "ADDRESS", doc: "From this address only" }
const PRINCIPAL = { name: "principal", doc: "who: alice, which is User:alice; User:* is everybody" }
const OPERATIONS = { name: "operations", doc: "read,write,create,delete,alter,describe,alter-configs,… or all" }
const CONNECTION = [JSON_OUTPUT, ...CLUSTER, TIMEOUT]

export const acl: Command = {
  name: "acl",
  doc: "Say who may do what, on any Kafka-compatible cluster with an authorizer",
  flags: [],
  subcommands: [
    {
      name: "list",
      doc: "List ACLs",
      arguments: [{ ...PRINCIPAL, optional: true }],
      flags: [...RESOURCES, HOST, ...CONNECTION],
      run: async (parsed) => (await import("./commands/Acl.ts")).list(parsed)
    },
    {
      name: "add",
      doc: "Allow somebody something, or deny it",
      arguments: [PRINCIPAL, OPERATIONS],
      flags: [...RESOURCES, HOST, { name: "deny", doc: "Deny it, whatever else is allowed" }, ...CONNECTION],
      notes: [
        "A producer needs write on its topics:             acl add alice write --topic orders",
        "A consumer needs read on topics and its group:    acl add bob read --topic orders --group billing"
      ],
      run: async (parsed) => (await import("./commands/Acl.ts")).add(parsed)
    },
    {
      name: "remove",
      doc: "Remove the ACLs that fit",
      arguments: [PRINCIPAL, { ...OPERATIONS, optional: true }],
      flags: [...RESOURCES, HOST, ...CONNECTION],
      run: async (parsed) => (await import("./commands/Acl.ts")).remove(parsed)
    },
    {
      name: "test",
      doc: "Whether somebody may do that, and by which rule; ends with 1 when not",
      arguments: [PRINCIPAL, { name: "operation", doc: "one of them" }],
      flags: [...RESOURCES, HOST, ...CONNECTION],
      run: async (parsed) => (await import("./commands/Acl.ts")).test(parsed)
    }
  ]
}
