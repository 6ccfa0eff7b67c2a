// The softphone's ringtone and level meters, and the chime for messages.

const CADENCE_MS = 3000;
const RING_S = 1.2;
const CHIME_S = 0.12;

/** @type {AudioContext | null} */
let shared = null;
let ringTimer = 0;

/** Browsers allow audio after a click, or while the page uses the microphone. */
function audioContext() {
  shared ??= new AudioContext();
  if (shared.state === 'suspended') shared.resume().catch(() => {});
  return shared;
}

function ringOnce(seconds = RING_S) {
  const context = audioContext();
  const now = context.currentTime;
  const volume = new GainNode(context, { gain: 0 });
  volume.connect(context.destination);
  volume.gain.setTargetAtTime(0.2, now, 0.02);
  volume.gain.setTargetAtTime(0, now + seconds, 0.05);
  for (const frequency of [420, 530]) {
    const tone = new OscillatorNode(context, { frequency });
    tone.connect(volume);
    tone.start(now);
    tone.stop(now + seconds + 0.5);
  }
}

export function startRinging() {
  stopRinging();
  ringOnce();
  ringTimer = setInterval(ringOnce, CADENCE_MS);
}

export const stopRinging = () => clearInterval(ringTimer);

export const chime = () => ringOnce(CHIME_S);

/** Returns a function that reads the stream's level, from 0 to 1. @param {MediaStream} stream */
export function levelMeter(stream) {
  const analyser = new AnalyserNode(audioContext(), { fftSize: 1024 });
  audioContext().createMediaStreamSource(stream).connect(analyser);
  const samples = new Float32Array(analyser.fftSize);
  return () => {
    analyser.getFloatTimeDomainData(samples);
    const power = samples.reduce((sum, sample) => sum + sample * sample, 0) / samples.length;
    return Math.min(1, Math.sqrt(power) * 4);
  };
}
