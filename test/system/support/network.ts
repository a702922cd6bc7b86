export { Network } from '../../kit/network.mjs'
