/**
 * Formats the subject of an X.509 certificate as Kafka does: RFC 2253, as written by Java's `X500Principal.getName`.
 *
 * The subject is read from the DER bytes, because OpenSSL's text form omits information that Java includes: an
 * attribute without an RFC keyword is written as its OID and the hex of its encoding. Nothing is verified here, because
 * TLS has already done so.
 */
const KEYWORDS: ReadonlyMap<string, string> = new Map([
  ["2.5.4.3", "CN"],
  ["2.5.4.6", "C"],
  ["2.5.4.7", "L"],
  ["2.5.4.8", "ST"],
  ["2.5.4.9", "STREET"],
  ["2.5.4.10", "O"],
  ["2.5.4.11", "OU"],
  ["0.9.2342.19200300.100.1.1", "UID"],
  ["0.9.2342.19200300.100.1.25", "DC"]
])

const VERSION = 0xa0
const UTF8_STRING = 0x0c
const BMP_STRING = 0x1e
/** Printable, T61, IA5 and general strings. */
const LATIN1_STRINGS: ReadonlySet<number> = new Set([0x13, 0x14, 0x16, 0x1b])
/** Serial number, signature, issuer and validity. */
const FIELDS_BEFORE_SUBJECT = 4

interface Element {
  readonly tag: number
  readonly content: Uint8Array
  /** The whole element, including its tag and length. */
  readonly encoded: Uint8Array
}

/**
 * Returns the subject with the most specific part first, such as `CN=alice,O=Shop`. Returns undefined if the bytes are
 * not a DER certificate.
 */
export const subjectOf = (certificate: Uint8Array): string | undefined => {
  const fields = childrenOf(childrenOf(elementsOf(certificate)?.[0])?.[0])
  const subject = fields?.[FIELDS_BEFORE_SUBJECT + (fields[0]?.tag === VERSION ? 1 : 0)]
  const parts = childrenOf(subject)?.map((part) => joinAll(childrenOf(part)?.map(attributeText), "+"))
  return joinAll(parts?.reverse(), ",")
}

/** Joins the parts, or returns undefined if any is missing, because a partial name could belong to another user. */
const joinAll = (texts: ReadonlyArray<string | undefined> | undefined, separator: string): string | undefined =>
  texts?.includes(undefined) ? undefined : texts?.join(separator)

const childrenOf = (element: Element | undefined) => element && elementsOf(element.content)

const elementsOf = (bytes: Uint8Array): ReadonlyArray<Element> | undefined => {
  const elements: Array<Element> = []
  for (let pos = 0; pos < bytes.length;) {
    const first = bytes[pos + 1]
    // 0x80 is BER's indefinite length.
    if (first === undefined || first === 0x80) return undefined
    const start = pos + 2 + Math.max(0, first - 0x80)
    const length = first < 0x80 ? first : bytes.subarray(pos + 2, start).reduce((sum, byte) => sum * 256 + byte, 0)
    const end = start + length
    if (end > bytes.length) return undefined
    elements.push({ tag: bytes[pos]!, content: bytes.subarray(start, end), encoded: bytes.subarray(pos, end) })
    pos = end
  }
  return elements
}

const attributeText = (attribute: Element): string | undefined => {
  const [type, value] = childrenOf(attribute) ?? []
  if (type === undefined || value === undefined) return undefined
  const number = dotted(type.content)
  const keyword = KEYWORDS.get(number)
  const text = keyword === undefined ? undefined : textOf(value)
  return `${keyword ?? number}=${text === undefined ? `#${value.encoded.toHex()}` : escaped(text)}`
}

const dotted = (identifier: Uint8Array): string => {
  const arcs: Array<bigint> = []
  let arc = 0n
  for (const byte of identifier) {
    arc = (arc << 7n) | BigInt(byte & 0x7f)
    if (byte >= 0x80) continue
    // The first number holds two arcs.
    if (arcs.length > 0) arcs.push(arc)
    else if (arc < 80n) arcs.push(arc / 40n, arc % 40n)
    else arcs.push(2n, arc - 80n)
    arc = 0n
  }
  return arcs.join(".")
}

const textOf = ({ tag, content }: Element): string | undefined => {
  if (LATIN1_STRINGS.has(tag)) return Array.from(content, (byte) => String.fromCharCode(byte)).join("")
  if (tag !== UTF8_STRING && tag !== BMP_STRING) return undefined
  return new TextDecoder(tag === UTF8_STRING ? "utf-8" : "utf-16be", { ignoreBOM: true }).decode(content)
}

const escaped = (text: string): string =>
  text
    .replace(/[,=+<>#;"\\]/g, "\\$&")
    .replaceAll("\0", "\\00")
    .replace(/^[ \r]+|[ \r]+$/g, (blanks) => blanks.replace(/[ \r]/g, "\\$&"))
