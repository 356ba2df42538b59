# The game's backend. It needs no open port. compose.yaml runs it with a node and a database; for a node that runs elsewhere:
#
#   docker build -t game .
#   docker run -d --init --restart always --stop-timeout 40 --env-file game.env -v game:/rooms game
#
# game.env has NODE_URL=https://game.example.com and APP_SECRET. This writes the page of the same build, for the node's --static:
#
#   docker build --target page --output dist/web .
FROM node:24-trixie-slim AS build
WORKDIR /game
COPY . .
RUN npm install --no-audit --no-fund
RUN npm run build
RUN mkdir /rooms

FROM scratch AS page
COPY --from=build /game/dist/web /

FROM node:24-trixie-slim
COPY --from=build /game/package.json /game/dist/server /game/
COPY --from=build --chown=node:node /rooms /rooms
ENV STORE_DIR=/rooms
USER node
CMD ["node", "/game/main.js"]
