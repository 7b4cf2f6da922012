/** Reads the entity that the flags of a `quota` command name. */

import type { QuotaEntity } from "@chronik-effect/core/metadata/ClientQuotas.ts"
import { canonicalName } from "@chronik-effect/plans/apply/QuotaLimits.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"

/** Returns the entity as it was typed, which may be empty. */
export const typedEntity = (parsed: Parsed): QuotaEntity =>
  (["client-id", "ip", "user"] as const).flatMap((type): QuotaEntity => {
    const flag = type === "user" ? "for-user" : type
    const [name, isDefault] = [parsed.flags.get(flag)?.[0], isSet(parsed, `default-${type}`)]
    if (name === undefined) return isDefault ? [[type, null]] : []
    if (isDefault) throw usage(`Use only one of --${flag} and --default-${type}.`)
    if (name === "") throw usage(`--${flag} is empty. For the default, use --default-${type}.`)
    return [[type, name]]
  })

export function requiredEntity(parsed: Parsed): QuotaEntity {
  const entity = typedEntity(parsed)
  if (entity.length === 0) {
    const hint = parsed.flags.has("user") ? " --user is only the user that this command authenticates as." : ""
    throw usage(`Specify --for-user, --client-id or --ip, or a default such as --default-user.${hint}`)
  }
  if (entity.length > 1 && entity.some(([type]) => type === "ip"))
    throw usage("A quota for an IP address cannot also name a user or a client ID.")
  return entity
}

export const canonical = (entity: QuotaEntity): QuotaEntity =>
  entity.map(([type, name]) => [type, name && canonicalName(type, name)])
