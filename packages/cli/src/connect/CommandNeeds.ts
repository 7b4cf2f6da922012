/**
 * The permissions that each command needs on the resources that its arguments name, to explain a denial. A command has the
 * needs of the admin call that does the same. A resource that a command finds out while it runs is named by the request
 * that is denied.
 */
import type { AdminRpc } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { needsOf } from "@chronik-effect/core/admin/Needs.ts"
import { type Need, onGroup, onTopic } from "@chronik-effect/core/security/Denial.ts"
import type { Parsed } from "../args/Command.ts"
import { isSet } from "../args/Flags.ts"

type Rule = (parsed: Parsed) => ReadonlyArray<Need>

const call =
  (tag: AdminRpc["_tag"], inputOf: (parsed: Parsed) => object = () => ({})): Rule =>
  (parsed) =>
    needsOf(tag, inputOf(parsed), "")

const withFirst = (tag: AdminRpc["_tag"], field: string): Rule =>
  call(tag, (parsed) => ({ [field]: parsed.arguments[0] }))

const withEachTopic =
  (tag: AdminRpc["_tag"]): Rule =>
  (parsed) =>
    parsed.arguments.flatMap((topic) => needsOf(tag, { topic, kind: "topic", name: topic }, ""))

const ifFlag =
  (names: ReadonlyArray<string>, rule: Rule): Rule =>
  (parsed) =>
    names.some((name) => parsed.flags.has(name)) ? rule(parsed) : []

const all =
  (...rules: ReadonlyArray<Rule>): Rule =>
  (parsed) =>
    rules.flatMap((rule) => rule(parsed))

/** Without a name, `config describe group` lists the groups, which is a request to the cluster. */
const configResource = ({ arguments: [kind, name] }: Parsed) =>
  name === undefined ? { kind: "broker" } : { kind, name }

/** A value of `--topic` may end with partitions. */
const topicsOf = ({ flags }: Parsed) => (flags.get("topic") ?? []).map((text) => ({ topic: text.split(":")[0] }))

const RULES: Readonly<Record<string, Rule>> = {
  produce: withFirst("Produce", "topic"),
  consume: all(withFirst("Records", "topic"), ({ flags }) =>
    (flags.get("group") ?? []).map((id) => onGroup("READ", id))
  ),
  backup: ({ flags }) =>
    (flags.get("topic") ?? []).flatMap((topic) => [onTopic("READ", topic), onTopic("DESCRIBE_CONFIGS", topic)]),
  "topic create": withEachTopic("CreateTopic"),
  "topic describe": all(withEachTopic("Topic"), withEachTopic("Configs")),
  "topic alter": all(
    ifFlag(["partitions"], withEachTopic("AddPartitions")),
    ifFlag(["config", "unset"], withEachTopic("AlterConfigs"))
  ),
  "topic delete": withEachTopic("DeleteTopic"),
  "topic delete-records": withFirst("DeleteRecords", "topic"),
  "config describe": call("Configs", configResource),
  "config alter": call("AlterConfigs", configResource),
  "group describe": withFirst("Group", "group"),
  "group reset": all(
    call("ResetGroup", (parsed) => ({
      group: parsed.arguments[0],
      topics: topicsOf(parsed),
      dryRun: !isSet(parsed, "execute")
    })),
    ({ flags }) => (flags.get("copy-from") ?? []).map((id) => onGroup("DESCRIBE", id))
  ),
  "group delete": (parsed) => parsed.arguments.flatMap((group) => needsOf("DeleteGroup", { group }, "")),
  "group delete-offsets": (parsed) =>
    topicsOf(parsed).flatMap((one) => needsOf("DeleteOffsets", { ...one, group: parsed.arguments[0] }, "")),
  "group jobs": withFirst("Jobs", "group"),
  "group redrive": withFirst("Redrive", "group"),
  "group discard": withFirst("Discard", "group"),
  "transaction describe": withFirst("Transaction", "transactionalId"),
  "transaction abort": (parsed) =>
    (parsed.arguments.length === 1
      ? withFirst("TerminateTransaction", "transactionalId")
      : withFirst("AbortTransaction", "topic"))(parsed),
  "cluster add-node": call("AddNode"),
  "cluster remove-node": call("RemoveNode"),
  "cluster transfer-leadership": call("TransferLeadership"),
  "cluster rebalance": call("ElectPreferred"),
  "cluster reassign": withFirst("Reassign", "topic"),
  "cluster reset-partition": withFirst("ResetPartition", "topic"),
  "user add": call("SetPassword"),
  "user passwd": call("SetPassword"),
  "user list": call("Users"),
  "user remove": call("DeleteUser"),
  "acl list": call("Acls"),
  "acl add": call("CreateAcls"),
  "acl remove": call("DeleteAcls"),
  "acl test": call("TestAcl"),
  "quota list": call("Quotas"),
  "quota set": call("AlterQuotas"),
  "quota delete": call("AlterQuotas")
}

export const commandNeeds = (parsed: Parsed): ReadonlyArray<Need> => RULES[parsed.path.join(" ")]?.(parsed) ?? []
