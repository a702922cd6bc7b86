// The releases of Node that Coppice needs. The command and the setup of a clone refuse all others by name.

/** Returns the reason why this version cannot be used, or undefined if it is in the range of `engines`. */
exports.nodeProblem = (version) =>
  parseInt(version, 10) >= 26 ? undefined : `Coppice needs Node 26 or later, but this is Node ${version}.`
