/** The flags that `mirror` and `mirror cutover` share. */
import type { Flag } from "../../args/Command.ts"
import { CLUSTER } from "../../connect/ClientFlags.ts"

export const FOLLOWER_FLAGS: ReadonlyArray<Flag> = [
  { name: "skip", value: "KIND", doc: "Do not copy acls, quotas or schemas", repeated: true },
  {
    name: "from-schema-registry",
    value: "URL",
    doc: "Copy the schemas of this registry",
    fallback: "schema.registry.url in --from-command-config, or the last run's URL"
  }
]

export const BOTH_CLUSTERS: ReadonlyArray<Flag> = [
  { name: "from", value: "HOST:PORT", doc: "Brokers of the source, separated by commas (required)" },
  ...CLUSTER,
  ...CLUSTER.filter(({ name }) => name !== "bootstrap-server" && name !== "timeout").map(({ name, value }) => ({
    name: `from-${name}`,
    value: value!,
    doc: `Like --${name}, for the source`,
    connection: true
  }))
]
