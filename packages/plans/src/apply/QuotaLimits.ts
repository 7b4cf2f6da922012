/** Reads and formats the limits of quotas, for the file of `apply` and the `quota` commands. */
import { isIP } from "node:net"
import { didYouMean } from "@chronik-effect/core/base/Suggest.ts"
import { toConfigUnit } from "@chronik-effect/core/config/Quantity.ts"
import { QUOTA_KEYS, type QuotaEntity, type QuotaEntityType } from "@chronik-effect/core/metadata/ClientQuotas.ts"
import { sizeText } from "@chronik-effect/core/text/Units.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { entityText } from "../kinds/QuotaWarnings.ts"

/** Returns a name as the broker sees it on a connection. */
export const canonicalName = (type: QuotaEntityType, name: string): string => {
  if (type === "user") return name.replace(/^User:/, "")
  if (type !== "ip" || isIP(name) !== 6) return name
  const { SocketAddress } = process.getBuiltinModule("node:net")
  return new SocketAddress({ address: name, family: "ipv6" }).address.replace(/^::ffff:(?=.*\.)/, "")
}

export function keyOf(text: string, entity: QuotaEntity): string {
  const [key, known] = [text.replace(/[-.]/g, "_"), Object.keys(QUOTA_KEYS)]
  if (!known.includes(key))
    throw usage(`Unknown limit "${text}".${didYouMean(key, known) || ` The limits are ${known.join(", ")}.`}`)
  if ((entity[0]?.[0] === "ip") !== (key === "connection_creation_rate"))
    throw usage(
      `${key} does not apply to ${entityText(entity)}. connection_creation_rate is only for IP addresses, and is their only limit.`
    )
  return key
}

const isBytes = (key: string): boolean => key.endsWith("_byte_rate")

const unitOf = (key: string): string => (key === "request_percentage" ? "%" : "/s")

export const limitText = (key: string, value: number): string =>
  `${isBytes(key) ? sizeText(value) : value}${unitOf(key)}`

export function limitsOf(texts: ReadonlyArray<string>, entity: QuotaEntity): ReadonlyMap<string, number> {
  // Apache Kafka also stores host names, so `list` and `delete` accept them.
  const ip = new Map(entity).get("ip")
  if (ip && isIP(ip) === 0)
    throw usage(`--ip must be one IP address, but is "${ip}". For every address, use --default-ip.`)
  const limits = new Map<string, number>()
  for (const text of texts.flatMap((one) => one.split(/,(?=[a-z])/))) {
    const [, name, written = ""] = /^([^=]+)=(.*)$/.exec(text) ?? []
    if (name === undefined)
      throw usage(`A limit must be NAME=VALUE, such as producer_byte_rate=10MB, but is "${text}".`)
    const key = keyOf(name, entity)
    if (limits.has(key)) throw usage(`${key} is given twice.`)
    const [, digits, size] =
      new RegExp(`^([\\d.]+(?:e[+-]?\\d+)?) ?([a-z]+)?(?:${unitOf(key)})?$`, "i").exec(written) ?? []
    const factor = size === undefined ? 1 : isBytes(key) ? Number(toConfigUnit("bytes", `1${size}`)) : Number.NaN
    const value = isBytes(key) ? Math.round(Number(digits) * factor) : Number(digits) * factor
    if (!(value > 0 && Number.isFinite(value))) {
      const wanted = isBytes(key) ? "a size above 0, such as 10MB" : "a number above 0"
      throw usage(`${key} must be ${wanted}, but is "${written}". To lift a limit, use "quota delete".`)
    }
    limits.set(key, value)
  }
  return limits
}
