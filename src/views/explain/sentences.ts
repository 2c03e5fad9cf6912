/** The sentences of an explanation. Each has a topic, by which a program can select them. */
import { capitalized } from '../format.js';

export const TOPICS = [
  'cause',
  'holding',
  'replacement',
  'queue',
  'obstacle',
  'lease',
  'request',
  'session',
  'disabled',
  'forced',
  'last_event',
] as const;
export type Topic = (typeof TOPICS)[number];

export interface Sentence {
  readonly topic: Topic;
  readonly text: string;
}

export function about(topic: Topic, ...texts: readonly string[]): Sentence[] {
  return texts.map((text) => ({ topic, text }));
}

/** The members `says` and `topics`, which have the same order. */
export function sentencesJson(sentences: readonly Sentence[]): { says: string[]; topics: Topic[] } {
  return {
    says: sentences.map(({ text }) => capitalized(text)),
    topics: sentences.map(({ topic }) => topic),
  };
}
