/*
 * Preloaded in the nodes of `cluster dev`, so that they shut down gracefully when their parent process exits for any
 * reason, or disconnects.
 */
"use strict"
// The handlers are called directly, because a real SIGTERM kills the process on Windows.
process.once("disconnect", () => process.emit("SIGTERM", "SIGTERM") || process.kill(process.pid, "SIGTERM"))
// The IPC channel must not keep the process alive.
process.channel.unref()
