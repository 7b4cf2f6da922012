/** `max.connections.per.ip.overrides`: `10.0.0.1:200,[::1]:0`. Host names are not supported. */
import { listElements } from "./ConfigDefinition.ts"

/** One spelling per address; undefined if the text is not an IP address. */
export const canonicalAddress = (text: string): string | undefined => {
  const bare = text.replace(/^\[(.*)\]$/, "$1").replace(/^::ffff:(?=\d+\.)/i, "")
  if (!/^[\d.]+$|:/.test(bare)) return undefined
  return URL.parse(`http://${bare.includes(":") ? `[${bare}]` : bare}`)?.hostname
}

/** Limits by canonical address; undefined if an entry is invalid. */
export const connectionOverrides = (text: string): ReadonlyMap<string, number> | undefined => {
  const limits = new Map<string, number>()
  for (const entry of listElements(text)) {
    const [, host = "", count] = /^(.+):(\d{1,10})$/.exec(entry) ?? []
    const address = canonicalAddress(host)
    if (address === undefined) return undefined
    limits.set(address, Number(count))
  }
  return limits
}
