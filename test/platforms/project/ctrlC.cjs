/* Preloaded on Windows, where Node cannot send Ctrl-C to a child. Any input stands for that key. */
process.stdin.once("data", () => process.emit("SIGINT", "SIGINT")).unref?.()
