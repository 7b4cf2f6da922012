/** Parser for `max.connections.per.ip.overrides`, such as `10.0.0.1:200,[::1]:0`. Host names are not supported. */
import { canonicalHost } from "../security/HostAddress.ts"
import { listElements } from "./ConfigDefinition.ts"

const OCTET = String.raw`(25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)`
/** An IP address in the form that `canonicalHost` returns. */
const ADDRESS = new RegExp(String.raw`^(${OCTET}(\.${OCTET}){3}|[\da-f]{1,4}(:[\da-f]{1,4}){7})$`)

/** Returns the limits by canonical address, or undefined if an entry is invalid. */
export const connectionOverrides = (text: string): ReadonlyMap<string, number> | undefined => {
  const limits = new Map<string, number>()
  for (const entry of listElements(text)) {
    const [, host = "", count] = /^(.+):(\d{1,10})$/.exec(entry) ?? []
    const address = canonicalHost(host)
    if (!ADDRESS.test(address)) return undefined
    limits.set(address, Number(count))
  }
  return limits
}
