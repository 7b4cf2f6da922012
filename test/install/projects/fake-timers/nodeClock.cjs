const { mock } = require("node:test")

module.exports = {
  install: () => {
    mock.timers.reset()
    mock.timers.enable()
  },
  uninstall: () => mock.timers.reset(),
  advance: (ms) => mock.timers.tick(ms),
  setDate: (ms) => mock.timers.setTime(ms)
}
