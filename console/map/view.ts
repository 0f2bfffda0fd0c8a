/** Which part of the world the map shows, and how the user zooms and drags it. */
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { HEIGHT, type Point, WIDTH } from './geometry.ts';

/** The point of the world in the top left corner, and the magnification. */
export interface View extends Point {
  scale: number;
}

export const SCALE_MAX = 8;
const WHOLE: View = { x: 0, y: 0, scale: 1 };

const clamp = (value: number, min: number, max: number) => Math.min(max, Math.max(min, value));

export function toScreen({ x, y, scale }: View, point: Point): Point {
  return { x: (point.x - x) * scale, y: (point.y - y) * scale };
}

export function isOnScreen({ x, y }: Point): boolean {
  return x >= 0 && x <= WIDTH && y >= 0 && y <= HEIGHT;
}

/** The view in which the world's `point` lies at `screen`, as far as the world's edges allow. */
function viewWith(point: Point, screen: Point, wanted: number): View {
  const scale = clamp(wanted, 1, SCALE_MAX);
  const start = (axis: keyof Point, size: number) =>
    clamp(point[axis] - screen[axis] / scale, 0, size - size / scale);
  return { x: start('x', WIDTH), y: start('y', HEIGHT), scale };
}

export function useView() {
  const ref = useRef<HTMLDivElement>(null);
  const [view, setView] = useState(WHOLE);
  const [widthPx, setWidthPx] = useState(WIDTH);
  const grabbed = useRef<Point | undefined>(undefined);
  useLayoutEffect(() => {
    const measure = () => setWidthPx(ref.current?.clientWidth || WIDTH);
    measure();
    addEventListener('resize', measure);
    return () => removeEventListener('resize', measure);
  }, []);
  const screenOf = ({ clientX, clientY }: MouseEvent): Point => {
    const { left = 0, top = 0, width = WIDTH } = ref.current?.getBoundingClientRect() ?? {};
    return { x: ((clientX - left) * WIDTH) / width, y: ((clientY - top) * WIDTH) / width };
  };
  const worldOf = ({ x, y }: Point): Point => ({ x: view.x + x / view.scale, y: view.y + y / view.scale });
  const zoomAt = (screen: Point, factor: number) =>
    setView(viewWith(worldOf(screen), screen, view.scale * factor));
  const isOnButton = ({ target }: Event) => (target as Element).closest('button') !== null;
  const middle = { x: WIDTH / 2, y: HEIGHT / 2 };
  return {
    view,
    /** The map's units in a pixel. */
    unit: WIDTH / widthPx,
    /** Puts `focus`, a point of the world, in the middle. */
    zoom: (factor: number, focus = worldOf(middle)) => setView(viewWith(focus, middle, view.scale * factor)),
    handlers: {
      ref,
      onDblClick: (event: MouseEvent) => isOnButton(event) || zoomAt(screenOf(event), 2),
      onWheel(event: WheelEvent) {
        // The plain wheel scrolls the page. A pinch on a touchpad arrives with Ctrl.
        if (!event.ctrlKey && !event.metaKey) return;
        event.preventDefault();
        zoomAt(screenOf(event), 2 ** clamp(-event.deltaY / 100, -0.5, 0.5));
      },
      onPointerDown(event: PointerEvent) {
        if (isOnButton(event) || event.button !== 0) return;
        grabbed.current = worldOf(screenOf(event));
        ref.current?.setPointerCapture(event.pointerId);
      },
      onPointerMove: (event: PointerEvent) =>
        grabbed.current && setView(viewWith(grabbed.current, screenOf(event), view.scale)),
      onLostPointerCapture() {
        grabbed.current = undefined;
      },
    },
  };
}
