/**
 * Finds the generated admin key of a node that runs as the same user on the same host.
 *
 * The node generates a key for the lifetime of its process. It writes the key into folders that only its user can read,
 * in a file named after the address it has bound. A client sends the key only to that address, and only after the
 * process there has proved that it knows the key. A key left behind by a killed node is therefore never sent to another
 * process that takes over the port.
 *
 * This module has no imports, because the admin client also runs outside Node.
 */

/** The header that asks `/health` to include `proof` in its response. */
export const CHALLENGE_HEADER = "x-chronik-challenge"

const ACCESS_BY_OTHERS = 0o077

/**
 * Returns the folders for key files. There are two, because a service may have a read-only home directory or a private
 * temporary directory.
 */
export const keyFolders = (): ReadonlyArray<string> => {
  const { tmpdir } = process.getBuiltinModule("node:os")
  const { join } = process.getBuiltinModule("node:path")
  const home = process.env.HOME || process.env.USERPROFILE
  const temporary = join(tmpdir(), `chronik-effect-${process.geteuid?.() ?? "user"}`)
  return home ? [join(home, ".chronik-effect"), temporary] : [temporary]
}

/**
 * Returns whether only this user can access the folder. Throws if it does not exist. On Windows, both folders are
 * inside the user's profile.
 */
export const isPrivateFolder = (folder: string): boolean => {
  const stats = process.getBuiltinModule("node:fs").lstatSync(folder)
  if (process.geteuid === undefined) return stats.isDirectory()
  return stats.isDirectory() && stats.uid === process.geteuid() && (stats.mode & ACCESS_BY_OTHERS) === 0
}

export const keyFileIn = (folder: string, address: string, port: number | string): string =>
  process.getBuiltinModule("node:path").join(folder, `admin-${address.replaceAll(":", "_")}-${port}.key`)

/**
 * Returns the proof that a process knows the key: an HMAC of the challenge and the host name. Including the host name
 * prevents a proof from being relayed from another host that shares the home directory.
 */
export const proofOf = (key: string, challenge: string): string =>
  process
    .getBuiltinModule("node:crypto")
    .createHmac("sha256", key)
    .update(`${process.getBuiltinModule("node:os").hostname()} ${challenge}`)
    .digest("base64url")

const keyIn = (folder: string, address: string, port: string): string | undefined => {
  const { existsSync, readFileSync } = process.getBuiltinModule("node:fs")
  const file = keyFileIn(folder, address, port)
  try {
    // Usually no node of this user has generated a key for the address, and an exception is slow.
    return existsSync(file) && isPrivateFolder(folder) ? readFileSync(file, "utf8").trim() : undefined
  } catch {
    // The node has just stopped, or this runtime may not read the file.
    return undefined
  }
}

/**
 * Returns the keys that may belong to the node at `url`, each with the URL to send it to. Ask for a proof before you
 * send one.
 */
export const localKeys = (url: string): ReadonlyArray<{ readonly url: string; readonly key: string }> => {
  const match = /^(https?):\/\/(?:(localhost)|(127(?:\.\d+){3})|\[(::1)\]):(\d+)$/.exec(url)
  if (match === null || globalThis.process?.getBuiltinModule === undefined) return []
  const [, scheme, name, ipv4, ipv6, port = ""] = match
  return (name === undefined ? [(ipv4 ?? ipv6)!] : ["127.0.0.1", "::1"]).flatMap((address) => {
    // Send the key to the exact IP address that proved it knows the key: `localhost` has two addresses, and another
    // process may listen on the second. With TLS, the certificate identifies the node, so the URL is kept.
    const exact = scheme === "https" ? url : `http://${address === "::1" ? "[::1]" : address}:${port}`
    const keys = new Set(keyFolders().flatMap((folder) => keyIn(folder, address, port) ?? []))
    return [...keys].map((key) => ({ url: exact, key }))
  })
}
