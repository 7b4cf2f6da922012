/**
 * Files of keys and certificates that are not PEM, told by their first bytes since names are often wrong, and the command that makes
 * of each what is read here, as a sentence without its full stop.
 */
export type StoreFormat = "PEM" | "PKCS12" | "JKS"

const PEM_BEGIN = "-----BEGIN "
/** JKS and its successor JCEKS. */
const JAVA = [0xfeedfeed, 0xcececece]
/** A sequence in DER: a PKCS12 store begins so, and a bare certificate. */
const SEQUENCE = 0x30

/** Undefined: none of them. */
export const storeFormat = (bytes: Uint8Array): StoreFormat | undefined => {
  if (bytes.length >= 4 && JAVA.includes(new DataView(bytes.buffer, bytes.byteOffset).getUint32(0))) return "JKS"
  if (bytes[0] === SEQUENCE) return "PKCS12"
  return new TextDecoder().decode(bytes).includes(PEM_BEGIN) ? "PEM" : undefined
}

/** For a certificate and its key. */
export const keysFromJava = (file: string): string =>
  `This converts the store to PKCS12: "keytool -importkeystore -srckeystore ${file} -destkeystore broker.p12 -deststoretype PKCS12"`

/** `legacy`: also what was encrypted as it was usual before 2021. The new file's key is encrypted, too. */
export const keysFromPkcs12 = (file: string): string =>
  `This makes PEM of it, with the password that you choose there as ssl.key.password: "openssl pkcs12 -legacy -in ${file} -out broker.pem"`

/** For the authorities that others are signed by. */
export const authoritiesFrom = (format: StoreFormat, file: string): string =>
  format === "JKS"
    ? `This makes PEM of it: "keytool -list -rfc -keystore ${file} > ca.pem"`
    : `This makes PEM of it: "openssl pkcs12 -in ${file} -nokeys -out ca.pem"`
