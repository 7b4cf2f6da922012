/** All rows for Kafka's APIs and the private calls. A node runs them, and so do its guards alone. */
import { GUARDS } from "@chronik-effect/server/handlers/access/Guards.ts"
import { CLUSTER_ROWS } from "./ClusterRows.ts"
import type { Resource } from "./Grants.ts"
import { GROUP_ROWS } from "./GroupRows.ts"
import type { KafkaRow } from "./KafkaRow.ts"
import { PRIVATE_ROWS } from "./PrivateRows.ts"
import { apiNamed } from "./SecuredNode.ts"
import { TOPIC_ROWS } from "./TopicRows.ts"

export const KAFKA_ROWS: ReadonlyArray<KafkaRow> = [...TOPIC_ROWS, ...GROUP_ROWS, ...CLUSTER_ROWS, ...PRIVATE_ROWS]

const ERRORS: Partial<Record<Resource, string>> = {
  topic: "TOPIC_AUTHORIZATION_FAILED",
  group: "GROUP_AUTHORIZATION_FAILED",
  transaction: "TRANSACTIONAL_ID_AUTHORIZATION_FAILED",
  cluster: "CLUSTER_AUTHORIZATION_FAILED",
  user: "DELEGATION_TOKEN_AUTHORIZATION_FAILED"
}

export const denialOf = (row: KafkaRow, lacks: Resource): string | undefined => row.denied ?? ERRORS[lacks]

export const versionsOf = ({
  api,
  from = 0,
  upTo = apiNamed(api).maxVersion
}: Pick<KafkaRow, "api" | "from" | "upTo">) =>
  Array.from({ length: upTo - from + 1 }, (_, i) => from + i).filter(apiNamed(api).serves)

export const titleOf = (name: string, { variant, needs }: Pick<KafkaRow, "variant" | "needs">): string =>
  `${variant === undefined ? name : `${name} ${variant}`} needs ${needs.map((need) => [need].flat().join(" or ")).join(", and ") || "no ACL"}`

/** Whether a guard decides the row before the handler runs. `Filters.test.ts` has the decisions on a response. */
export const decidesOnRequest = ({ api, variant, lists }: KafkaRow): boolean =>
  GUARDS.has(apiNamed(api).key) &&
  lists === undefined &&
  !/^(CreateTopics with the configs|(Consumer|Share)GroupDescribe)/.test(`${api} ${variant}`)
