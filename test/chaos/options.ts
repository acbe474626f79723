/** The number of kills, and the seed that determines their timing and the plans. */
export interface ChaosOptions {
  readonly kills: number;
  readonly seed: number;
}
