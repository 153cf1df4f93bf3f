"""chart - draws pairs of figures as an SVG bar chart that reads on a light and on a dark page."""

from typing import NamedTuple
from xml.sax.saxutils import escape

WIDTH, LEFT, LONGEST, PAIR, BAR = 720, 270, 340, 46, 16
SIDES = (("Gannet: synced on a majority", "#1f77b4"), ("nats-server: not synced", "#9aa0a6"))


class Pair(NamedTuple):
    title: str
    unit: str
    values: tuple[float, float]


def text(x: float, y: float, words: str, more: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}"{more}>{escape(words)}</text>'


def draw(pairs: list[Pair]) -> str:
    height = 40 + PAIR * len(pairs)
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" font-family="sans-serif"'
        ' font-size="13" fill="#202124">',
        f'<rect width="{WIDTH}" height="{height}" rx="6" fill="#fff"/>',
    ]
    for i, (name, colour) in enumerate(SIDES):
        parts.append(f'<rect x="{LEFT + 230 * i}" y="12" width="12" height="12" fill="{colour}"/>')
        parts.append(text(LEFT + 230 * i + 18, 23, name))
    for row, pair in enumerate(pairs):
        top = 40 + PAIR * row
        parts.append(text(LEFT - 10, top + 13, pair.title, ' text-anchor="end"'))
        parts.append(text(LEFT - 10, top + 29, pair.unit, ' text-anchor="end" font-size="11" fill="#5f6368"'))
        for i, value in enumerate(pair.values):
            length, y = LONGEST * value / max(pair.values), top + (BAR + 1) * i
            parts.append(f'<rect x="{LEFT}" y="{y}" width="{length:.0f}" height="{BAR}" fill="{SIDES[i][1]}"/>')
            parts.append(text(LEFT + length + 6, y + 13, f"{value:,.0f}"))
    return "\n".join([*parts, "</svg>", ""])
