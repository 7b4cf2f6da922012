/**
 * Returns the canonical form of an IP address, so that ACLs compare addresses instead of text. For example, Java writes
 * `0:0:0:0:0:0:0:1` and Node writes `::1`, and a dual-stack socket reports an IPv4 client as `::ffff:10.0.0.7`. Other
 * text is returned unchanged.
 */
export const canonicalHost = (host: string): string => {
  if (!host.includes(":")) return host
  const text = host
    .replace(/^\[(.*)\]$/, "$1")
    .replace(/%.*$/, "")
    .replace(/:(\d+)\.(\d+)\.(\d+)\.(\d+)$/, (_, a, b, c, d) => `:${groupOf(a, b)}:${groupOf(c, d)}`)
  const [head = [], tail, ...more] = text.split("::").map((part) => (part === "" ? [] : part.split(":")))
  const zeros = tail === undefined ? 0 : Math.max(0, GROUPS - head.length - tail.length)
  const groups = [...head, ...Array<string>(zeros).fill("0"), ...(tail ?? [])]
  if (more.length > 0 || groups.length !== GROUPS || !groups.every((one) => /^[\da-f]{1,4}$/i.test(one))) return host
  const numbers = groups.map((group) => Number.parseInt(group, 16))
  const isIpv4 = numbers.slice(0, 6).join() === "0,0,0,0,0,65535"
  if (isIpv4)
    return numbers
      .slice(6)
      .flatMap((group) => [group >> 8, group & 255])
      .join(".")
  return numbers.map((group) => group.toString(16)).join(":")
}

const IPV4 = /^((25[0-5]|(2[0-4]|1\d|[1-9])?\d)(\.(?!$)|$)){4}$/
const CANONICAL_IPV6 = /^([\da-f]{1,4}:){7}[\da-f]{1,4}$/

/** Whether a client can have this address. */
export const isAddress = (host: string): boolean =>
  [IPV4, CANONICAL_IPV6].some((form) => form.test(canonicalHost(host)))

const GROUPS = 8

const groupOf = (high: string, low: string): string => (Number(high) * 256 + Number(low)).toString(16)
