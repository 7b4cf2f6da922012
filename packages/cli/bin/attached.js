/*
 * Preloaded in the nodes of `cluster dev`, so that they shut down gracefully when their parent process exits for any
 * reason.
 */
"use strict"
process.once("disconnect", () => process.kill(process.pid, "SIGTERM"))
// The IPC channel must not keep the process alive.
process.channel.unref()
