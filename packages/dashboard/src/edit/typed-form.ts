import type { Reader } from "@arctic/core/readers";
import { RequestError } from "../api/request.ts";

/**
 * Reads a form's fields by name. The names are also the labels. `one` and `list` throw RequestError for an invalid
 * value.
 */
export interface TypedForm {
  text(name: string): string;
  one<T>(name: string, reader: Reader<T>): T;
  list<T>(name: string, reader: Reader<T>): T[];
}

export function typedForm(element: HTMLFormElement): TypedForm {
  const data = new FormData(element);
  const text = (name: string): string => String(data.get(name) ?? "").trim();
  const read = <T>(name: string, typed: string, reader: Reader<T>): T => {
    const reading = reader(typed);
    if (reading.ok) return reading.value;
    throw new RequestError(0, "INVALID_REQUEST", `${name}: "${typed}" ${reading.problem}`);
  };
  return {
    text,
    one: (name, reader) => read(name, text(name), reader),
    list: (name, reader) => (text(name).match(/[^,\s]+/g) ?? []).map((word) => read(name, word, reader)),
  };
}
