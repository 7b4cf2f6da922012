/**
 * Key store formats. A format is detected from the file's first bytes, because file extensions are often wrong. This
 * module also builds the conversion hints for error messages, each a sentence without its final period.
 */
import { lenientText } from "./TextFile.ts"
export type StoreFormat = "PEM" | "PKCS12" | "JKS"

const PEM_BEGIN = "-----BEGIN "
/** The magic numbers of JKS and its successor JCEKS. */
const JAVA = [0xfeedfeed, 0xcececece]
/** The DER sequence tag, which starts both a PKCS12 store and a bare certificate. */
const SEQUENCE = 0x30

/** Detects the format of a store. Returns undefined if it is not recognized. */
export const storeFormat = (bytes: Uint8Array): StoreFormat | undefined => {
  if (bytes.length >= 4 && JAVA.includes(new DataView(bytes.buffer, bytes.byteOffset).getUint32(0))) return "JKS"
  if (bytes[0] === SEQUENCE) return "PKCS12"
  return lenientText(bytes).includes(PEM_BEGIN) ? "PEM" : undefined
}

/** Returns a hint for converting a JKS store that holds a certificate and its key. */
export const jksConversionHint = (file: string): string =>
  `To convert the store to PKCS12, run "keytool -importkeystore -srckeystore ${file} -destkeystore broker.p12 ` +
  `-deststoretype PKCS12"`

/**
 * Returns a hint for converting a PKCS12 store to PEM. `-legacy` also reads the encryption that was common before 2021.
 * The key in the new file is encrypted too.
 */
export const pkcs12ConversionHint = (file: string): string =>
  `To convert it to PEM, run "openssl pkcs12 -legacy -in ${file} -out broker.pem" and set ssl.key.password to ` +
  "the password that you choose"

/** Returns a hint for converting a store of CA certificates to PEM. */
export const trustStoreConversionHint = (format: StoreFormat, file: string): string =>
  format === "JKS"
    ? `To convert it to PEM, run "keytool -list -rfc -keystore ${file} > ca.pem"`
    : `To convert it to PEM, run "openssl pkcs12 -in ${file} -nokeys -out ca.pem"`
