/** Key store formats. A format is detected from the file's first bytes, because file extensions are often wrong. */
import * as Result from "effect/Result"
import { decodeText } from "./TextFile.ts"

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
  const text = decodeText(bytes)
  // If the text is invalid, the reader of PEM reports the cause.
  return Result.isFailure(text) || text.success.includes(PEM_BEGIN) ? "PEM" : undefined
}
