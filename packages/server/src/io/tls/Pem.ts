/**
 * Validates and orders PEM keys and certificates before they are passed to TLS. Errors thrown here never contain a
 * secret.
 */

import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto"
import { visiting, type Work } from "@chronik-effect/core/base/Work.ts"
import { chainOf, TRUSTED_FOR_TLS } from "@chronik-effect/platform/net/TrustStore.ts"
import { Data } from "effect"

export const pemOf = (label: string, der: Uint8Array): string =>
  `-----BEGIN ${label}-----\n${Buffer.from(der)
    .toString("base64")
    .replace(/.{1,64}/g, "$&\n")}-----END ${label}-----\n`

interface Block {
  readonly label: string
  readonly text: string
}

/**
 * Splits PEM text into blocks. In a properties file or environment variable, line breaks appear as spaces or as the two
 * characters `\n`.
 */
const blocksOf = (text: string): ReadonlyArray<Block> => {
  const blocks = Array.from(
    text.matchAll(/-----BEGIN ([A-Z0-9 ]+)-----([\s\S]*?)-----END \1-----/g),
    ([whole, label, body]) => ({
      label: label!,
      text: body!.includes("Proc-Type:") ? whole : pemOf(label!, Buffer.from(body!.replace(/\\[rn]/g, ""), "base64"))
    })
  )
  if (blocks.length !== text.split("-----BEGIN ").length - 1) throw new Error("its PEM data is incomplete")
  return blocks
}

/** The password of a key or a store is missing or wrong. */
export class WrongPassword extends Data.TaggedError("WrongPassword")<{
  readonly message: string
  readonly cause: unknown
}> {}

export const WRONG_PASSWORD = "its key is encrypted, and the password is missing or wrong"

const keyIn = (text: string, passphrase: string): KeyObject => {
  const block = blocksOf(text).find(({ label }) => label.endsWith("PRIVATE KEY"))
  if (block === undefined) throw new Error("it has no private key")
  try {
    return createPrivateKey({ key: block.text, passphrase })
  } catch (cause) {
    if (block.text.includes("ENCRYPTED")) throw new WrongPassword({ message: WRONG_PASSWORD, cause })
    throw new Error("its private key is corrupt", { cause })
  }
}

/**
 * Returns the decrypted key, and its certificate followed by the issuers. The input certificates may be in any order.
 */
export const identityOf = (
  certificates: string,
  keyText: string,
  passphrase: string
): { readonly cert: string; readonly key: string } => {
  const key = keyIn(keyText, passphrase)
  const all = blocksOf(certificates).flatMap(({ label, text }) =>
    label.endsWith("CERTIFICATE") ? [new X509Certificate(text)] : []
  )
  const own = all.find((one) => one.checkPrivateKey(key))
  if (own === undefined) throw new Error("none of its certificates matches its private key")
  return { cert: chainOf(own, all).join(""), key: key.export({ type: "pkcs8", format: "pem" }).toString() }
}

/**
 * Marks every certificate as a trust anchor, as Java treats them. The mark is needed because OpenSSL ends a chain only
 * at a self-signed or marked certificate, and Node's TLS server ignores `allowPartialTrustChain`.
 */
export const anchorsOf = (text: string): string => {
  const anchors = blocksOf(text).flatMap((block) => {
    if (!block.label.endsWith("CERTIFICATE")) return []
    const certificate = new X509Certificate(block.text)
    if (block.label === "TRUSTED CERTIFICATE" || certificate.checkIssued(certificate)) return [block.text]
    return [pemOf("TRUSTED CERTIFICATE", Buffer.concat([certificate.raw, TRUSTED_FOR_TLS]))]
  })
  // With an empty list, Node would trust the public CAs.
  if (anchors.length === 0) throw new Error("it has no certificate")
  return anchors.join("")
}

export const isValidNow = (cert: string): boolean => {
  const { validFromDate, validToDate } = new X509Certificate(cert)
  return validFromDate.getTime() <= Date.now() && Date.now() <= validToDate.getTime()
}

export const namesOf = (cert: string): { readonly subject: string; readonly alternatives: ReadonlyArray<string> } => {
  const { subject, subjectAltName } = new X509Certificate(cert)
  return { subject, alternatives: subjectAltName?.split(", ") ?? [] }
}

export interface Expiry {
  readonly subject: string
  readonly serial: string
  readonly startsAtMs: number
  readonly expiresAtMs: number
}

export function* expiriesOf(certificates: string): Work<ReadonlyArray<Expiry>> {
  const expiries: Array<Expiry> = []
  yield* visiting(blocksOf(certificates), ({ text }) => {
    const { subject = "", serialNumber: serial, validFromDate, validToDate } = new X509Certificate(text)
    expiries.push({
      subject: subject.split("\n").reverse().join(","),
      serial,
      startsAtMs: validFromDate.getTime(),
      expiresAtMs: validToDate.getTime()
    })
  })
  return expiries
}
