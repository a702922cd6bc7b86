const { createHash } = require('node:crypto')

exports.priceOf = (seats) => seats * 12
exports.receiptOf = (text) => createHash('sha256').update(text).digest('hex').slice(0, 8)
