/**
 * Recognizes DNS rebinding: a web page makes its own host name resolve to 127.0.0.1, and then reads from a port that
 * relies on being reachable only from this host. Such a page needs a name in the public DNS.
 */

/** IP addresses, names without a dot, and domains that cannot be registered, as in `host.docker.internal`. */
const PRIVATE_NAME = /^(\[.*\]|[\d.]+|[^.]*|.*\.(localhost|localdomain|internal|home\.arpa|svc|cluster\.local))$/

/** `ownNames` are the names that the node has been given. */
export const isForeignHost = (header: string, ownNames: ReadonlyArray<string>): boolean => {
  const name = header.toLowerCase().replace(/\.?(:\d*)?$/, "")
  return !PRIVATE_NAME.test(name) && !ownNames.some((own) => own.toLowerCase().replace(/\.$/, "") === name)
}
