// Package readgate keeps the reads of backlogs from filling a disk's queue, in which appends would wait behind them.
//
// A Gate bounds the bytes that are being read at a time. The bound grows while reads wait, and shrinks whenever a write beside
// them takes much longer than writes do alone. So a fast disk is not held back, and a slow one stays busy with a short queue.
//
// The kernel's I/O priorities cannot do this. They order only the requests that the device has not taken yet, and most machines
// with NVMe or cloud volumes have no I/O scheduler.
package readgate
