"""What the shop has when it opens. The tickets last until after the first fault."""

STOCK = {"matinee": 50, "premiere": 50, "poster": 1_000_000}
