/** Converts JKS and PKCS12 stores to PEM. The libraries are large, so only a node that uses TLS loads this module. */
import type { StoreFormat } from "@chronik-effect/core/config/KeyStores.ts"
import { reasonOf } from "@chronik-effect/platform/runtime/Thrown.ts"
import jks from "jks-js"
import forge from "node-forge"
import { pemOf, WrongPassword } from "./Pem.ts"

export interface JavaStore {
  /** Returns the first private key, decrypted, or undefined if the store has none. */
  readonly key: (password: string) => string | undefined
  /** All certificates. */
  readonly certificates: string
  /**
   * The certificates that Java trusts if this is a trust store: trusted entries and each key's own certificate, but not
   * the rest of a key's chain.
   */
  readonly trusted: string
}

const certificatePem = (der: Uint8Array): string => pemOf("CERTIFICATE", der)

/** The errors of jks-js and node-forge have no codes, so only their text tells a wrong password from damage. */
const LIBRARY_PASSWORD_ERRORS = /Password verification failed|Cannot recover key|(Invalid|wrong) password\?/

const decrypting = <A>(read: () => A): A => {
  try {
    return read()
  } catch (cause) {
    throw LIBRARY_PASSWORD_ERRORS.test(String(cause)) ? new WrongPassword({ message: reasonOf(cause), cause }) : cause
  }
}

const readJks = (bytes: Buffer, password: string): JavaStore => {
  const entries = jks.parseJks(bytes, password)
  const chains = entries.map((entry) =>
    ("chain" in entry ? entry.chain : [entry.cert]).map(({ value }) => certificatePem(value))
  )
  const keyEntry = entries.find((entry) => "chain" in entry)
  return {
    key: (keyPassword) => keyEntry && decrypting(() => jks.decrypt(keyEntry.protectedPrivateKey, keyPassword)),
    certificates: chains.flat().join(""),
    trusted: chains.map((chain) => chain[0] ?? "").join("")
  }
}

/** Java marks trusted entries with this attribute. The library keeps only attributes that have a name. */
const TRUSTED = "trustedKeyUsage"
forge.pki.oids["2.16.840.1.113894.746875.1.1"] = TRUSTED

const derOf = (value: forge.asn1.Asn1): Buffer => Buffer.from(forge.asn1.toDer(value).getBytes(), "latin1")

/**
 * Encodes a certificate with the signature algorithm copied from its signed part (RFC 5280, 4.1.1.2). The library would
 * re-encode the algorithm, and does so incorrectly for RSA-PSS.
 */
const certificateAsn1 = (certificate: forge.pki.Certificate): forge.asn1.Asn1 => {
  const whole = forge.pki.certificateToAsn1(certificate)
  const [signed, , signature] = whole.value as Array<forge.asn1.Asn1>
  const algorithm = (signed!.value as Array<forge.asn1.Asn1>).find(({ type }) => type === forge.asn1.Type.SEQUENCE)
  return { ...whole, value: [signed!, algorithm!, signature!] }
}

const openPkcs12 = (bytes: Buffer, password: string): forge.pkcs12.Pkcs12Pfx => {
  const parsed = () => forge.asn1.fromDer(bytes.toString("latin1"))
  try {
    return forge.pkcs12.pkcs12FromAsn1(parsed(), password)
  } catch (error) {
    const utf8 = forge.util.encodeUtf8(password)
    if (utf8 === password || /MAC/.test(String(error))) throw error
    // Retry with the password in UTF-8, and without the MAC, which the first attempt has verified. The MAC uses the
    // password in UTF-16, but AES uses it in UTF-8, and the library does not handle this difference.
    const whole = parsed()
    return forge.pkcs12.pkcs12FromAsn1({ ...whole, value: whole.value.slice(0, 2) }, utf8)
  }
}

const readPkcs12 = (bytes: Buffer, password: string): JavaStore => {
  const { pki } = forge
  const bags = openPkcs12(bytes, password).safeContents.flatMap(({ safeBags }) => safeBags)
  const certificates = bags.filter(({ type }) => type === pki.oids.certBag)
  const key = bags.find(({ type }) => type === pki.oids.keyBag || type === pki.oids.pkcs8ShroudedKeyBag)
  // The library decodes RSA and leaves every other algorithm as ASN.1.
  const pem = (some: typeof bags) =>
    some.map(({ cert, asn1 }) => certificatePem(derOf(cert ? certificateAsn1(cert) : asn1))).join("")
  const isTrusted = ({ attributes }: forge.pkcs12.Bag) =>
    key === undefined || TRUSTED in attributes || "localKeyId" in attributes
  return {
    key: () => key && (key.key ? pki.privateKeyToPem(key.key) : pemOf("PRIVATE KEY", derOf(key.asn1))),
    certificates: pem(certificates),
    trusted: pem(certificates.filter(isTrusted))
  }
}

/** Reads a store. Throws `WrongPassword`, or another error if the store is corrupt. */
export const readJavaStore = (format: Exclude<StoreFormat, "PEM">, bytes: Buffer, password: string): JavaStore =>
  decrypting(() => (format === "JKS" ? readJks(bytes, password) : readPkcs12(bytes, password)))
