/* Preloaded to make Linux look like macOS: no /proc or /sys, no abstract sockets, and shorter socket paths. */
const fs = require("node:fs")
const { Server } = require("node:net")

const SOCKET_PATH_BYTES_MAX = 103
const failure = (code, path) => Object.assign(new Error(`${code}: ${path}`), { code })

Object.defineProperty(process, "platform", { value: "darwin" })
for (const name of ["openSync", "readFileSync", "readdirSync", "readlinkSync", "statSync"]) {
  const real = fs[name]
  fs[name] = (path, ...rest) => {
    if (/^\/(proc|sys)\b/.test(path)) throw failure("ENOENT", path)
    return real(path, ...rest)
  }
}
const { listen } = Server.prototype
Server.prototype.listen = function (path, ...rest) {
  if (typeof path === "string" && (path.startsWith("\0") || Buffer.byteLength(path) > SOCKET_PATH_BYTES_MAX)) {
    throw failure("EINVAL", path)
  }
  return listen.call(this, path, ...rest)
}
