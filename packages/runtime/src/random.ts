// Import maps for 0.2.0 replace this file in a browser, and later ones replace its target. Code that browsers load
// imports this file, so that both kinds of map work.
export * from './process/random.js'
