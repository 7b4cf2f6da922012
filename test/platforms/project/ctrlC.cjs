/* Runs a script on Windows, where Node cannot send Ctrl-C to a child. Any input stands for that key. */
process.stdin.once("data", () => process.emit("SIGINT", "SIGINT")).unref()
process.argv.splice(1, 1)
require(process.argv[1])
