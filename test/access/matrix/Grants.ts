/** The notation of the permission tables, and the sets of ACLs that a row is tried with. */
import { type Acl, Operation, PatternType, Permission, ResourceType } from "@chronik-effect/core/security/Acl.ts"

const TYPES = {
  topic: ResourceType.TOPIC,
  group: ResourceType.GROUP,
  transaction: ResourceType.TRANSACTIONAL_ID,
  cluster: ResourceType.CLUSTER,
  token: ResourceType.DELEGATION_TOKEN,
  user: ResourceType.USER,
  subject: ResourceType.TOPIC,
  reference: ResourceType.TOPIC
}

export type Resource = keyof typeof TYPES
export type Names = Readonly<Record<Resource, string>>
export type Grant = `${keyof typeof Operation} ${Resource}`
/** A request needs every entry, and they are checked in order. An inner list has alternatives. */
export type Needs = ReadonlyArray<Grant | ReadonlyArray<Grant>>

const OPERATIONS = Object.keys(Operation).filter((name) => name !== "UNKNOWN" && name !== "ANY")
const IMPLIED_BY: Readonly<Record<string, ReadonlyArray<string>>> = {
  DESCRIBE: ["READ", "WRITE", "DELETE", "ALTER"],
  DESCRIBE_CONFIGS: ["ALTER_CONFIGS"]
}

const partsOf = (grant: Grant) => grant.split(" ") as [keyof typeof Operation, Resource]

const isMet = (need: Grant, grants: ReadonlyArray<Grant>): boolean => {
  const [operation, resource] = partsOf(need)
  return [operation, "ALL", ...(IMPLIED_BY[operation] ?? [])].some((one) =>
    grants.includes(`${one} ${resource}` as Grant)
  )
}

export const aclOf = (grant: Grant, names: Names): Acl => {
  const [operation, resource] = partsOf(grant)
  const prefix = resource === "subject" || resource === "reference" ? "/subjects/" : ""
  return {
    resourceType: TYPES[resource],
    resourceName: prefix + names[resource],
    patternType: PatternType.LITERAL,
    principal: "User:guest",
    host: "*",
    operation: Operation[operation],
    permission: Permission.ALLOW
  }
}

export interface Trial {
  readonly grants: ReadonlyArray<Grant>
  /** The resource of the first need that the grants do not meet. */
  readonly lacks: Resource | undefined
}

/**
 * Returns the `basic` trials: no grant, exactly the needed grants with each alternative, and all but one of them. The
 * `single` trials replace one needed grant with each operation on its resource and on the cluster, and with ALL on each
 * other resource.
 */
export const trialsOf = (needs: Needs): { readonly basic: Array<Trial>; readonly single: Array<Trial> } => {
  const choices = needs.map((need) => (typeof need === "string" ? [need] : need))
  const exact = choices.map((choice) => choice[0]!)
  const trialOf = (grants: ReadonlyArray<Grant>): Trial => {
    const unmet = choices.find((choice) => !choice.some((need) => isMet(need, grants)))
    return { grants, lacks: unmet && partsOf(unmet[0]!)[1] }
  }
  const single = choices.flatMap((choice, at) =>
    Object.keys(TYPES).flatMap((resource) => {
      const isNamed = resource === "cluster" || choice.some((need) => partsOf(need)[1] === resource)
      return (isNamed ? OPERATIONS : ["ALL"]).map((operation) => exact.with(at, `${operation} ${resource}` as Grant))
    })
  )
  const alternatives = choices.flatMap((choice, at) => choice.slice(1).map((need) => exact.with(at, need)))
  const basic = [
    exact,
    ...alternatives,
    ...exact.map((_, at) => exact.toSpliced(at, 1)),
    ...(exact.length > 1 ? [[]] : [])
  ]
  return { basic: basic.map(trialOf), single: single.map(trialOf) }
}
