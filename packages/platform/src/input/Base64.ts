/**
 * Decodes base64 in the standard or the URL-safe alphabet, with or without padding and line breaks. Returns undefined
 * for anything else. `Buffer.from` alone would skip invalid characters and return the wrong bytes.
 */
export const decodeBase64 = (text: string): Uint8Array | undefined => {
  const digits = text.replace(/[\r\n]/g, "").replace(/={1,2}$/, "")
  return /[^\w+/-]/.test(digits) || digits.length % 4 === 1 ? undefined : Buffer.from(digits, "base64")
}
