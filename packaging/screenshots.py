#!/usr/bin/python3
"""Take the screenshots for the documentation from a running demo.

    packaging/screenshots.py PROGRAMS OUT

The console runs in tmux, and its screen is drawn cell by cell. No other demo may be running.
"""

import subprocess
import sys
import tempfile
import time
from pathlib import Path

import pyte
from PIL import Image, ImageDraw, ImageFont

COLUMNS, ROWS = 120, 24
FONT_SIZE, CELL_WIDTH, CELL_HEIGHT, MARGIN = 15, 9, 18, 12
# Long enough for the demo's phones to fill the statistics.
WARM_UP_S = 90
# File names, and the console key that opens each view.
VIEWS = {"console": "", "console-nodes": "6"}
BACKGROUND, FOREGROUND = "#1b1e24", "#d7dae0"
COLOURS = {
    "black": BACKGROUND,
    "red": "#e06c75",
    "green": "#98c379",
    "brown": "#e5c07b",
    "blue": "#61afef",
    "magenta": "#c678dd",
    "cyan": "#56b6c2",
    "white": FOREGROUND,
    "brightblack": "#7f848e",
}


def colour(name: str, default: str) -> str:
    """Translate a pyte colour, which is a name or six hex digits."""
    if name == "default":
        return default
    return COLOURS.get(name) or COLOURS.get(name.removeprefix("bright")) or f"#{name}"


def render(capture: str, path: Path) -> None:
    """Draw a terminal screen, given as text with escape sequences, into a small PNG."""
    screen = pyte.Screen(COLUMNS, ROWS)
    pyte.Stream(screen).feed(capture.rstrip("\n").replace("\n", "\r\n"))
    regular = ImageFont.truetype("DejaVuSansMono.ttf", FONT_SIZE)
    bold = ImageFont.truetype("DejaVuSansMono-Bold.ttf", FONT_SIZE)
    size = (COLUMNS * CELL_WIDTH + 2 * MARGIN, ROWS * CELL_HEIGHT + 2 * MARGIN)
    image = Image.new("RGB", size, BACKGROUND)
    draw = ImageDraw.Draw(image)
    for row in range(ROWS):
        for column in range(COLUMNS):
            cell = screen.buffer[row][column]
            text, fill = colour(cell.fg, FOREGROUND), colour(cell.bg, BACKGROUND)
            if cell.reverse:
                text, fill = fill, text
            x, y = MARGIN + column * CELL_WIDTH, MARGIN + row * CELL_HEIGHT
            draw.rectangle((x, y, x + CELL_WIDTH - 1, y + CELL_HEIGHT - 1), fill)
            draw.text((x, y), cell.data, text, bold if cell.bold else regular)
    image.quantize(64).save(path, optimize=True)


def capture_views(programs: Path, scratch: Path, out: Path) -> None:
    def tmux(*arguments: str) -> str:
        command = ["tmux", "-u", "-f", "/dev/null", "-S", str(scratch / "tmux"), *arguments]
        return subprocess.check_output(command, encoding="utf-8")

    console = ["env", "-u", "NO_COLOR", "LC_ALL=C.UTF-8", str(programs / "strowger"), "console"]
    access = ["--api", "http://127.0.0.1:8080", "--token-file", str(scratch / "demo/admin.token")]
    tmux("new-session", "-d", "-x", str(COLUMNS), "-y", str(ROWS), *console, *access)
    try:
        time.sleep(WARM_UP_S)
        for name, key in VIEWS.items():
            tmux("send-keys", "-l", key)
            time.sleep(2)
            render(tmux("capture-pane", "-p", "-e", "-N"), out / f"{name}.png")
            print(out / f"{name}.png")
    finally:
        tmux("kill-server")


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit("usage: packaging/screenshots.py PROGRAMS OUT")
    programs, out = Path(sys.argv[1]).resolve(), Path(sys.argv[2])
    out.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory() as scratch:
        command = [str(programs / "strowgerd"), "demo", "--headless", "--dir", f"{scratch}/demo"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as demo:
            try:
                if not any(line.startswith("ready ") for line in demo.stdout or []):
                    sys.exit("screenshots: the demo did not start")
                capture_views(programs, Path(scratch), out)
            finally:
                demo.terminate()


if __name__ == "__main__":
    main()
