import RAPIER from "@dimforge/rapier2d-compat";
import { BALL_RADIUS, type Disc, HALF_LENGTH, HALF_WIDTH, PLAYER_RADIUS } from "./pitch.ts";

await RAPIER.init();

/** A Rapier world that moves the discs of a match's state. */
export class Physics {
  #world = new RAPIER.World({ x: 0, y: 0 });
  #bodies = new Map<Disc, RAPIER.RigidBody>();

  constructor(ball: Disc, players: Disc[]) {
    for (const side of [-1, 1]) {
      this.#world.createCollider(RAPIER.ColliderDesc.cuboid(1, HALF_WIDTH + 2).setTranslation(side * (HALF_LENGTH + 1), 0));
      this.#world.createCollider(RAPIER.ColliderDesc.cuboid(HALF_LENGTH + 2, 1).setTranslation(0, side * (HALF_WIDTH + 1)));
    }
    this.#add(ball, RAPIER.ColliderDesc.ball(BALL_RADIUS).setRestitution(1)).setLinearDamping(0.8);
    for (const player of players) this.#add(player, RAPIER.ColliderDesc.ball(PLAYER_RADIUS));
  }

  #add(disc: Disc, shape: RAPIER.ColliderDesc) {
    const body = this.#world.createRigidBody(RAPIER.RigidBodyDesc.dynamic().lockRotations().setCcdEnabled(true));
    this.#world.createCollider(shape, body);
    this.#bodies.set(disc, body);
    return body;
  }

  step(seconds: number) {
    for (const [disc, body] of this.#bodies) {
      body.setTranslation(disc, true);
      body.setLinvel({ x: disc.vx, y: disc.vy }, true);
    }
    this.#world.timestep = seconds;
    this.#world.step();
    for (const [disc, body] of this.#bodies) Object.assign(disc, body.translation(), { vx: body.linvel().x, vy: body.linvel().y });
  }

  free() { this.#world.free(); }
}
