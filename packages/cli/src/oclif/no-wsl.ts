/**
 * A stub for the library that oclif uses to detect WSL. Loading that library would take a quarter of a command's run
 * time.
 */
export const isWsl = false;
