/** The loss rate of the latest probes. Loss repair has a window for each address of a peer, and each uplink has one. Pure. */

/** Consecutive probes whose fate is known. */
export interface LossSample {
  readonly sent: number;
  readonly lost: number;
}

export class LossWindow<Sample extends LossSample = LossSample> {
  readonly #mostSamples: number;
  readonly #samples: Sample[] = [];
  #sent = 0;
  #lost = 0;

  constructor(mostSamples: number) {
    this.#mostSamples = mostSamples;
  }

  /** Ordered from oldest to newest. */
  get samples(): readonly Sample[] {
    return this.#samples;
  }

  /** The share of the probes that were lost. Undefined if there are too few probes. */
  rate(fewestProbes = 1): number | undefined {
    return this.#sent < fewestProbes ? undefined : this.#lost / this.#sent;
  }

  /** An estimate of the rate that is also usable with few probes. It errs on the high side. */
  get estimatedRate(): number {
    return (this.#lost + 1) / (this.#sent + 25);
  }

  add(sample: Sample): void {
    this.#samples.push(sample);
    this.#sent += sample.sent;
    this.#lost += sample.lost;
    this.keepLatest(this.#mostSamples);
  }

  /** Counts the latest matching sample as delivered, because its answer was only late. */
  excuse(matches: (sample: Sample) => boolean): void {
    const at = this.#samples.findLastIndex(matches);
    const sample = this.#samples[at];
    if (sample === undefined) return;
    this.#lost -= sample.lost;
    this.#samples[at] = { ...sample, lost: 0 };
  }

  keepLatest(samples: number): void {
    for (const { sent, lost } of this.#samples.splice(0, this.#samples.length - samples)) {
      this.#sent -= sent;
      this.#lost -= lost;
    }
  }
}
