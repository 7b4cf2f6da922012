/** The flags of `mirror` and `mirror cutover` for ACLs, quotas and schemas. */
import type { Flag } from "../../args/Command.ts"

export const FOLLOWER_FLAGS: ReadonlyArray<Flag> = [
  { name: "skip", value: "KIND", doc: "Do not copy acls, quotas or schemas", repeated: true },
  {
    name: "from-schema-registry",
    value: "URL",
    doc: "Copy the schemas of this registry",
    fallback: "schema.registry.url in --from-command-config, or the last run's URL"
  }
]
