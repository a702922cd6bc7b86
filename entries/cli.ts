// The coppice command as a library for other tools.
export { EXIT, run } from '@coppice/cli'
