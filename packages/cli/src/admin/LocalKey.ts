/**
 * How a client finds the generated admin key of a node that runs as the same user on the same machine.
 *
 * The node writes a key that lasts as long as its process into folders that only its user can read, under the name of the address it
 * has bound. A client sends that key only to that address, and only after the process there has proved that it knows the key. A file
 * that a killed node left behind is therefore never sent to whatever process takes over the port.
 *
 * No imports: the admin client has no dependencies and also runs outside of Node.
 */

/** Sent to `/health`; the response then has `proof`. */
export const CHALLENGE_HEADER = "x-chronik-challenge"

const ACCESS_BY_OTHERS = 0o077

/** Two, because a service may have a read-only home directory or a temporary directory of its own. */
export const keyFolders = (): ReadonlyArray<string> => {
  const { tmpdir } = process.getBuiltinModule("node:os")
  const { join } = process.getBuiltinModule("node:path")
  const home = process.env.HOME || process.env.USERPROFILE
  const temporary = join(tmpdir(), `chronik-effect-${process.geteuid?.() ?? "user"}`)
  return home ? [join(home, ".chronik-effect"), temporary] : [temporary]
}

/** Throws if the folder does not exist. On Windows both folders are inside the user's profile. */
export const isPrivateFolder = (folder: string): boolean => {
  const stats = process.getBuiltinModule("node:fs").lstatSync(folder)
  if (process.geteuid === undefined) return stats.isDirectory()
  return stats.isDirectory() && stats.uid === process.geteuid() && (stats.mode & ACCESS_BY_OTHERS) === 0
}

export const keyFileIn = (folder: string, address: string, port: number | string): string =>
  process.getBuiltinModule("node:path").join(folder, `admin-${address.replaceAll(":", "_")}-${port}.key`)

/** Covers the host name, so that it cannot be relayed from another machine that shares the home directory. */
export const proofOf = (key: string, challenge: string): string =>
  process
    .getBuiltinModule("node:crypto")
    .createHmac("sha256", key)
    .update(`${process.getBuiltinModule("node:os").hostname()} ${challenge}`)
    .digest("base64url")

const keyIn = (folder: string, address: string, port: string): string | undefined => {
  try {
    if (!isPrivateFolder(folder)) return undefined
    return process
      .getBuiltinModule("node:fs")
      .readFileSync(keyFileIn(folder, address, port), "utf8")
      .trim()
  } catch {
    // The usual case: no node of this user has generated a key for the address.
    return undefined
  }
}

const proves = async (url: string, key: string, signal: AbortSignal): Promise<boolean> => {
  const challenge = crypto.randomUUID()
  try {
    const headers = { [CHALLENGE_HEADER]: challenge }
    const response = await fetch(`${url}/health`, { headers, redirect: "error", signal })
    return ((await response.json()) as { readonly proof?: unknown }).proof === proofOf(key, challenge)
  } catch {
    // The call itself follows without a key, and reports what is wrong with the address.
    return false
  }
}

/** The key for the node at `url`, and the URL to send it to. */
export const findLocalKey = async (
  url: string,
  signal: AbortSignal
): Promise<{ readonly url: string; readonly key: string } | undefined> => {
  const match = /^(https?):\/\/(?:(localhost)|(127(?:\.\d+){3})|\[(::1)\]):(\d+)$/.exec(url)
  if (match === null || globalThis.process?.getBuiltinModule === undefined) return undefined
  const [, scheme, name, ipv4, ipv6, port = ""] = match
  for (const address of name === undefined ? [(ipv4 ?? ipv6)!] : ["127.0.0.1", "::1"]) {
    // `localhost` has two addresses, and another process may listen on the other one. With TLS the certificate rules that out.
    const exact = scheme === "https" ? url : `http://${address === "::1" ? "[::1]" : address}:${port}`
    for (const key of new Set(keyFolders().map((folder) => keyIn(folder, address, port)))) {
      if (key !== undefined && (await proves(exact, key, signal))) return { url: exact, key }
    }
  }
  return undefined
}
